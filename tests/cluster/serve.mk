# SPDX-License-Identifier: Apache-2.0
#
# Tests of paxctl serve that take too long for `make check`.

$(BUILD)/reserve_ids: $(call objects,tests/cluster/reserve_ids.c) $(BUILD)/all.a
	$(call link,$^ $(PAXSHMD_LIBS))

.PHONY: serve-long
serve-long: all python $(BUILD)/reserve_ids ## paxctl serve with more jobs than host ids; some minutes
	@BUILD=$(BUILD) tests/cluster/serve_long.sh
	@BUILD=$(BUILD) LONG=1 tests/python/python_test.sh join_test
