#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Part of `make nfs`: compiles what would take too long under emulation, and boots a guest that runs cluster.sh on the
# nodes of tests/jobs/nodes. The guest's root is this machine's, read-only, below a layer in the guest's memory.
# shellcheck disable=SC2046,SC2086
set -euo pipefail
top=$PWD
. tests/vm.sh
NFS=${NFS:-3 4.2}
read -r inside _ <<<"${INSIDE:-}"
inside=$(basename "$inside" .sh) # guests with different scripts may run at once
subject=NFS work=$BUILD-nfs/${NFS// /+}${inside:+-$inside} TEST_TIMEOUT=${TEST_TIMEOUT:-14400}

needs_packages rpc.nfsd:nfs-kernel-server mount.nfs:nfs-common rpcbind:rpcbind mkfs.ext4:e2fsprogs mkfs.xfs:xfsprogs slurmd:slurmd \
	setfacl:acl mpicc:libopenmpi-dev "${CXX:=g++}:g++" "${FC:=gfortran}:gfortran"
/usr/bin/python3 -c 'import pip, filelock, h5py' 2>/dev/null || skip_guest 'no pip, filelock or h5py (scripts/deps nfs)'
modules='virtio_pci 9pnet_virtio 9p overlay bridge veth brd crc32c_generic ext4 xfs nfsd nfsv3 nfsv4'
prepare_guest $modules

rm -rf usr && cp -a ../usr . # each guest has its own copy, so that several can run at once
export PKG_CONFIG_PATH=$BUILD-nfs/usr/lib/pkgconfig
${CC:-cc} -iquote "$top" "$top/tests/nfs/locked.c" -o usr/bin/locked-c $(pkg-config --cflags --libs paxshm)
$CXX -std=c++17 -pthread "$top/tests/nfs/locked.cpp" -o usr/bin/locked-c++ $(pkg-config --cflags --libs paxshm)
$FC "$top/tests/nfs/locked.f90" -o usr/bin/locked-fortran $(pkg-config --cflags --libs paxshm-fortran)
install "$top/tests/nfs/locked.py" usr/bin/locked-python
cp "$(ls -t "$BUILD"/dist/*.whl | head -n 1)" usr

{
	printf 'export %s=%q\n' BUILD "$BUILD" NFS "$NFS" CASE "${CASE:-}" TASKS "${TASKS:-}" INSIDE "${INSIDE:-}" \
		OUTER_PATH "$PATH" INSTALLED "$PWD/usr"
	printf 'cd %q && tests/jobs/nodes -k %q -l -- tests/nfs/cluster.sh\n' "$top" "$BUILD-nfs"
} >root/start

cat >root/init <<END
#! /bin/sh
echo
modprobe brd rd_nr=2 rd_size=500000
modprobe -a $modules
mkdir host layer new
mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 host host
mount -t tmpfs layer layer
mkdir layer/upper layer/work
mount -t overlay -o lowerdir=host,upperdir=layer/upper,workdir=layer/work root new
mount -t proc proc new/proc
mount -t sysfs sys new/sys
mount -t devtmpfs dev new/dev
mkdir new/dev/pts new/dev/shm
mount -t devpts pts new/dev/pts
for at in dev/shm run sys/fs/cgroup; do mount -t tmpfs empty new/\$at; done
mkdir new/sys/fs/cgroup/freezer
mount -t cgroup -o freezer freezer new/sys/fs/cgroup/freezer
ln -s /proc/self/fd new/dev/fd
cp start bin/busybox new/run
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
# A sync before the power-off would wait for ever if a lost node has unsent writes.
exec switch_root new /bin/sh -c 'bash /run/start 2>&1 | sed -u "s/^/  /"; echo "ended with \$(cat /run/status)"; /run/busybox poweroff -fn'
END
echo 'echo $? >/run/status' >>root/start

# The guest's clock counts instructions, so that a busy machine lets no lease and no cache expire. An idle guest waits
# in real time, because it may be waiting for this machine's files.
boot_guest '^  ' -accel tcg,thread=single -icount shift=0 \
	-virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap
