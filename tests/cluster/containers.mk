# SPDX-License-Identifier: Apache-2.0
#
# The test of containers that needs more than unshare(1).

.PHONY: test-apptainer
test-apptainer: all ## locks, names and messages between Apptainer and its host, as an ordinary user
	@BUILD=$(BUILD) tests/cluster/containers_apptainer.sh
