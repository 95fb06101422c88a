# SPDX-License-Identifier: Apache-2.0
#
# Targets that test RDMA links in a virtual machine. See README.md in this directory.

.PHONY: rdma
rdma: all ## test: tests the RDMA transport in a virtual machine; needs qemu
	@CC='$(CC)' BUILD=$(BUILD) tests/rdma/vm.sh faults
