# SPDX-License-Identifier: Apache-2.0
#
# The test of deadlocks, for longer than `make check` has time.

DEADLOCKS_SECONDS ?= 300

.PHONY: deadlocks-long
deadlocks-long: all $(BUILD)/tests/cluster/deadlock_test ## the time to report a deadlock; five minutes without a false one
	@DEADLOCKS_SECONDS=$(DEADLOCKS_SECONDS) $(BUILD)/tests/cluster/deadlock_test --jobs 1
