# SPDX-License-Identifier: Apache-2.0
#
# Targets that test RDMA links in a virtual machine. See README.md in this directory.

.PHONY: rdma rdma-storm rdma-bench
VM := CC='$(CC)' BUILD=$(BUILD) tests/rdma/vm.sh
rdma: all ## special: links by RDMA, in a virtual machine; needs qemu
	@$(VM) faults

rdma-storm: all $(BUILD)/tests/storm/storm_test $(BUILD)/named_program ## special: the storm in that machine
	@STORM_SECONDS=$(STORM_SECONDS) STORM_SEED=$(STORM_SEED) $(VM) storm

rdma-bench: all ## measure: a link's round trip by RDMA in a virtual machine, beside ib_send_lat
	@CPUS=1 $(VM) latency
	@CPUS=2 $(VM) latency
