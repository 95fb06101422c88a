# SPDX-License-Identifier: Apache-2.0
# Targets that run jobs on real NFS in a virtual machine. See README.md in this directory.

.PHONY: nfs nfs-built
nfs-built: all python wheel
	@$(MAKE) -s install-files PREFIX=$(abspath $(BUILD))-nfs/usr DESTDIR=

nfs: nfs-built ## test: tests the manual's samples and file locks on real NFS, in a virtual machine; needs qemu
	@CC='$(CC)' CXX='$(CXX)' FC='$(FC)' BUILD=$(BUILD) tests/nfs/vm.sh
