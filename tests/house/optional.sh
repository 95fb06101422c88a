#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Simulates a login node with a compiler, make and OpenSSL, but no other library, pkg-config or git. Everything must
# build and install, make must say what is missing, each missing feature must fail with one line, and locks must work.
#
# Headers with an #error simulate the missing ones. Only paxctl and the stand-ins are compiled; the other objects come
# from $BUILD. tests/packages/tarball_test.sh builds everything from scratch.
set -eu
. tests/common.sh
unset PAXSHMD

work=$(mktemp -d)
agent=
trap '[ -z "$agent" ] || { kill "$agent" && wait; }; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
out=$work/out bin=$work/home/bin

after_failure() {
	cat "$work/said"
	exit 1
}

# refused STATUS WORDS COMMAND…
refused() {
	status=$1 words=$2 rc=0
	shift 2
	"$@" >"$work/said" 2>&1 || rc=$?
	[ $rc = "$status" ] && [ "$(wc -l <"$work/said")" = 1 ] && grep -q -- "$words" "$work/said" ||
		fail "$*: status $rc, and not one line with \"$words\":"
}

# hide FOLDER HEADER…
hide() {
	folder=$1
	shift
	for header in "$@"; do
		mkdir -p "$(dirname "$folder/$header")"
		echo "#error $header is missing" >"$folder/$header"
	done
}

# Only these files may include the header of an optional library. paxctl has a stand-in for jansson.h.
grep -rlE '#include <(confuse|liburing|systemd/|infiniband/|rdma/|jansson)' lib shm net tools bench | sort |
	grep -vE '^(net/loop/loop_uring.c|net/rdma/verbs_|tools/paxshmd/config/config.c|tools/paxshmd/keeper/systemd.c|tools/paxctl/)' \
		>"$work/said" && fail 'these files need an optional library:'
grep -rl --include='*.[ch]' '#include <openssl/' lib shm >"$work/said" && fail 'the library needs OpenSSL:'

mkdir "$out" "$work/pc"
(cd "$BUILD" && find flags lib shm net tools bench -type f ! -name '*.lint*' ! -name '*.d' -exec cp -p --parents -t "$out" {} +)
rm -r "$out/tools/paxctl"
hide "$work/hidden" confuse.h jansson.h liburing.h systemd/sd-daemon.h infiniband/verbs.h
# make does not pass -o on. Without it, the make for Python would rewrite objects while the programs are being linked.
build() {
	MAKEFLAGS='' make -s -o "$out/flags" MAKE="make -o $out/flags" BUILD="$out" PGO=no \
		CFLAGS='-O0 -U_FORTIFY_SOURCE -Werror' CPPFLAGS="-isystem $work/hidden" DESTDIR= "$@"
}

mkdir "$work/root"
printf '#!/bin/sh\n' >"$work/root/ldconfig"
chmod +x "$work/root/ldconfig"
PATH=$work/root:$PATH build PKG_CONFIG=no-pkg-config install PREFIX="$work/home" >"$work/said" 2>&1 || fail 'the build fails:'
cmp -s "$BUILD/lib/strerror.o" "$out/lib/strerror.o" || fail 'the library was compiled again:'
for name in libconfuse jansson libsystemd liburing libibverbs; do
	grep -q "^Built without $name" "$work/said" || fail "make does not say that $name is missing, but:"
done
readelf -d "$bin"/* | grep NEEDED | grep -vE '\[(libssl|libcrypto|libc|libm|libdl|libpthread|ld-linux.*)\.so' >"$work/said" &&
	fail 'the programs need other libraries:'
[ ! -e "$work/home/lib/systemd/system/paxshmd.service" ] || fail 'a unit is installed that cannot work'

"$bin/paxctl" version 2>"$work/said" >/dev/null
grep -qx 'features: -config -json -systemd -io_uring -rdma' "$work/said" || fail 'paxctl version shows other parts:'
refused 64 'built without libconfuse' "$bin/paxshmd" --config docs/paxshmd.conf.example
refused 64 'built without libsystemd' env NOTIFY_SOCKET="$work/notify" sh -c \
	'SYSTEMD_EXEC_PID=$$ exec "$@"' - "$bin/paxshmd" --single --socket "$work/agent.sock"
refused 64 'built without jansson' "$bin/paxctl" ls --json
refused 64 'built without jansson' "$bin/paxctl" --json status
refused 1 'built without libconfuse' "$bin/paxcluster" run -- true
refused 69 'built without libconfuse' "$bin/paxbench" warm --cluster 3
! "$bin/paxshmd" --single --loop io_uring --socket "$work/agent.sock" >"$work/said" 2>&1 || fail 'io_uring works without liburing:'
grep -q 'event=loop.unavailable .*built without io_uring' "$work/said" || fail 'the agent does not say why it has no io_uring, but:'

# The agent of make demo and make check needs no libconfuse, and refuses a setting that it would ignore.
build PKG_CONFIG=no-pkg-config "$out/paxshmd-plain" >"$work/said" 2>&1 || fail "the demo's agent is not built:"
PAXSHMD=$out/paxshmd-plain "$bin/paxcluster" run -- true >"$work/said" 2>&1 || fail "the demo's agents do not start:"
echo 'spaces = 1' >"$work/conf"
refused 1 'spaces needs a build with libconfuse' "$out/paxshmd-plain" --config "$work/conf"

# The agent must start although NOTIFY_SOCKET is set, if systemd has set it for another process.
NOTIFY_SOCKET=$work/notify SYSTEMD_EXEC_PID=1 "$bin/paxshmd" --single --socket "$work/agent.sock" 2>"$work/log" &
agent=$!
export PAXSHM_SOCKET="$work/agent.sock"
for _ in $(seq 600); do
	! "$bin/paxctl" status >"$work/said" 2>&1 || break
	sleep 0.05
done
"$bin/paxctl" lock -w 30 results -- sh -c '"$0" why results && "$0" ls' "$bin/paxctl" >"$work/said" 2>&1 || fail 'no lock:'
[ "$(grep -c results "$work/said")" -ge 2 ] || fail 'why and ls do not show the lock:'
env -u PAXSHM_SOCKET -u SLURM_JOB_ID "$bin/paxctl" job -- "$bin/paxctl" lock -w 30 results -- true >"$work/said" 2>&1 || fail 'no lock in a job:'

# A library counts as missing if pkg-config finds it but the compiler does not, as with conda's compiler.
for name in libconfuse jansson libsystemd liburing libibverbs; do
	printf 'Name: %s\nDescription: stand-in\nVersion: 99\n' $name >"$work/pc/$name.pc"
done
PKG_CONFIG_PATH=$work/pc build tools >"$work/said" 2>&1 || fail 'libraries that only pkg-config finds:'
[ "$(grep -c '^Built without' "$work/said")" = 5 ] || fail 'libraries that only pkg-config finds are used:'
PKG_CONFIG_PATH=$work/pc make -s help CC=absent-cc WITH=jansson >"$work/said" 2>&1 || fail 'without a compiler in PATH:'
find "$work/hidden" -name '*.h' -exec truncate -s 0 {} + # from here on, the compiler accepts the headers

# A library that is too old counts as missing. WITHOUT= leaves a library out, and WITH= requires it.
printf 'Name: liburing\nDescription: stand-in\nVersion: 2.1\nLibs: -lold-uring\n' >"$work/pc/liburing.pc"
PKG_CONFIG_PATH=$work/pc build tools WITHOUT='libconfuse jansson libsystemd libibverbs' >"$work/said" 2>&1 || fail 'WITHOUT:'
[ "$(grep -c '^Built without' "$work/said")" = 5 ] || fail 'WITHOUT, and liburing 2.1:'
refused 2 'WITH asks for jansson' build PKG_CONFIG=false WITH=jansson
refused 2 'do not know janson' build WITHOUT=janson

hide "$work/hidden" openssl/ssl.h
rm "$out/packages" "$out/lib/strerror.o"
build PKG_CONFIG=false lib >"$work/said" 2>&1 || fail 'the library needs OpenSSL:'
! build PKG_CONFIG=false >"$work/said" 2>&1 || fail 'the tools are built without OpenSSL'
grep -q '^The tools need OpenSSL' "$work/said" || fail 'make does not say that OpenSSL is missing, but:'
