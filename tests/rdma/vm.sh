#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# vm.sh faults|storm [PROGRAM...]: tests RDMA links with the kernel's software device (rdma_rxe) in a virtual
# machine, so it needs no hardware, root or KVM. README.md says what runs there. If qemu or Debian's kernel packages are
# missing, the script says so and succeeds.
#
# INSIDE: a command to run there instead; it finds each PROGRAM in its PATH.
# BUILD: the build directory to test. The machine's files are in $BUILD-rdma.
set -euo pipefail
here=$(realpath "$(dirname "$0")")
. "$here/../vm.sh"
subject=RDMA work=$BUILD-rdma
what=${1:?faults or storm}
shift

needs_packages ip:iproute2 rdma:iproute2
driver=$(find /usr/lib -name 'librxe-*.so' 2>/dev/null | head -n 1)
[ -n "$driver" ] || skip_guest 'no provider for rdma_rxe (Debian: apt-get install ibverbs-providers)'

# ---- the root file system ----

prepare_guest crc32_generic crc32c_generic ib_uverbs rdma_rxe veth bridge sch_netem nf_tables nft_meta_bridge nft_numgen
mkdir -p root/etc/libibverbs.d

with_libraries() { # with_libraries FILE DIR: copies the file to root/DIR, and its libraries below root
	cp -L "$1" "root/$2"
	ldd "$1" 2>/dev/null | grep -o '/[^ ]*' | while read -r library; do
		[ -e "root$library" ] || cp --parents -L "$library" root
	done || true
}

installed() { # installed PROGRAM: copies a program from PATH, with its libraries
	file=$(command -v "$1") || skip_guest "no program $1"
	rm -f "root/bin/$(basename "$1")"
	with_libraries "$file" bin
}

# Use dash as the shell: busybox's would run its built-in ip, which lacks features that the tests need.
for program in dash ip tc rdma "$@"; do installed "$program"; done
ln -sf dash root/bin/sh
with_libraries "$driver" lib
mkdir -p "root$(dirname "$driver")"
cp -L "$driver" "root$driver"
cp /etc/libibverbs.d/rxe.driver root/etc/libibverbs.d
# ldd does not list these, because the programs load them on demand.
for soname in libibverbs.so.1 libconfuse.so.2 libjansson.so.4 liburing.so.2; do
	file=$(ldconfig -p | awk -v soname=$soname '$1 == soname && !n++ { print $NF }')
	[ -z "$file" ] || with_libraries "$file" lib
done

built() { # built PROGRAM [DIR]: copies a program from $BUILD, with its libraries
	LD_LIBRARY_PATH=$BUILD with_libraries "$BUILD/$1" "${2:-bin}"
}
for program in paxshmd paxctl paxcluster paxbench; do built $program; done
cp -L "$BUILD/libpaxshm.so.0" root/lib
cp "$here/devices.sh" root/bin
# shellcheck disable=SC2086
${CC:-cc} -O2 -shared -fPIC -o root/lib/slow_card.so "$here/slow_card.c" -ldl

# Installs Open MPI with TCP only, without the components that would load large libraries.
open_mpi() {
	needs_packages mpicc.openmpi:libopenmpi-dev orterun:openmpi-bin
	local used='allocator|bml|btl_(self|tcp)|coll_(basic|libnbc|self)|errmgr|ess|filem|grpcomm|iof|odls_default|oob|plm_rsh'
	used+='|pmix_ext|pml_ob1|reachable_weighted|regx|rmaps_round|rml|routed|schizo_o|shmem_mmap|state'
	mpicc.openmpi -O2 -I"$here/../../lib" -o mpi_ranks "$here/../jobs/mpi_ranks.c" -L"$BUILD" -lpaxshm
	with_libraries mpi_ranks bin
	for program in orterun orted; do installed $program; done
	components=$(ompi_info --path pkglibdir --parsable | cut -d : -f 3)
	mkdir -p "root$components"
	for file in "$components"/*.so; do
		[[ ! $file =~ /mca_($used) ]] || with_libraries "$file" "$components"
	done
	# Copy the texts of Open MPI's error messages.
	cp --parents -rL "$(ompi_info --path pkgdatadir --parsable | cut -d : -f 3)" root
}

# ---- the modes: each sets the number of hosts, the command, and which lines of its output are shown ----

faults() {
	hosts=5 command='inside.sh && jobs.sh' shown='^  (ok|WRONG|     )'
	# shellcheck disable=SC2086
	${CC:-cc} -O2 -iquote "$here/../.." -o longest_wait "$here/longest_wait.c" -L"$BUILD" -lpaxshm
	# shellcheck disable=SC2086
	${CC:-cc} -O2 -iquote "$here/../.." -o many_locks "$here/many_locks.c" "$here/../cluster/rigs/raw_session.c" \
		"$BUILD"/shm/{session/ring,gate/arena,sys}.o "$BUILD"/lib/base/small_file.o
	for program in longest_wait many_locks; do with_libraries $program bin; done
	for program in setpriv prlimit; do installed $program; done
	cp "$here"/{check,inside,jobs}.sh root/bin
	open_mpi
	# Extract the example commands of the section RDMA in paxshmd(8), which inside.sh runs.
	awk '/^\.SH/ { here = $2 == "RDMA" } /^\.fi/ { shown = 0 } here && shown { gsub(/\\-/, "-"); print } /^\.nf/ { shown = 1 }' \
		"$here/../../docs/paxshmd.8" >root/bin/manual.sh
}

storm() {
	hosts=6 shown='^storm: |^\[(----|FAIL|CRASH|====)\] .'
	command="LD_PRELOAD=slow_card.so STORM_RDMA=rdma STORM_SECONDS=${STORM_SECONDS:-} STORM_SEED=${STORM_SEED:-} STORM_ONLY='${STORM_ONLY:-}'"
	command+=" /bin/tests/storm/storm_test --jobs 1 --color=never --filter 'storm/${STORM_CLUSTER:-}*'"
	for program in nft nice; do installed $program; done
	mkdir -p root/bin/tests/storm
	built tests/storm/storm_test bin/tests/storm
	built named_program
}

case $what in
faults | storm) "$what" ;;
*) echo "vm.sh: $what: choose faults or storm" >&2 && exit 64 ;;
esac

cat >root/init <<INIT
#! /bin/sh
export PATH=/bin HOME=/tmp LD_LIBRARY_PATH=/lib HOSTS=$hosts
echo
devices.sh
${INSIDE:-$command}
echo "ended with \$?"
poweroff -f
INIT
# Strip debug information, so that the uncompressed image loads quickly in the slow machine.
find root/bin root/lib/libpaxshm.so.0 -type f \( -name '*pax*' -o -name '*_*' \) ! -name '*.sh' -exec strip --strip-debug {} +

# ---- the machine ----

# The machine's clock counts instructions and skips idle time, so time limits hold however busy this host is.
boot_guest "$shown" -accel 'tcg,thread=single' -icount 'shift=2,sleep=off'
