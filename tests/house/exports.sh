#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks that the public header, both libraries and the manual have exactly the same functions. The library must need
# only libc, and must not contain the agent's state machine or snapshot code. It also exports one variable, for C++.
# libpaxshm.a also has the functions of lib/private.h, lib/once/once.h and lib/each/each.h. Each public structure must
# have a pinned size.
set -eu
BUILD=${BUILD:-build}

functions_of() { # functions_of HEADER
	sed 's|/\*.*\*/||' "$1" | grep -v typedef | grep -oE '^[a-z].*\bpaxshm_[a-z_]+\(' | grep -oE 'paxshm_[a-z_]+\($' | tr -d '(' | sort
}

header=$(functions_of lib/paxshm.h)
bad=0

same() { # same WHAT NAMES
	wrong=$(printf '%s\n' "$header" paxshm_cxx_state "$2" "$2" | sort | uniq -c | awk '$1 == 1 { print "lacks " $2 } $1 == 2 { print "also has " $2 }')
	[ -z "$wrong" ] && return 0
	printf '%s, against lib/paxshm.h:\n%s\n' "$1" "$wrong"
	bad=1
}

same libpaxshm.so "$(nm -D --defined-only "$BUILD/libpaxshm.so" | awk '$2 != "A" { sub(/@.*/, "", $3); print $3 }' | sort)"
same libpaxshm.a "$(nm -g --defined-only "$BUILD/libpaxshm.a" | awk 'NF == 3 { print $3 }' | grep -vxF "$(functions_of lib/private.h; functions_of lib/once/once.h; functions_of lib/each/each.h)" | sort)"

needed=$(readelf -d "$BUILD/libpaxshm.so" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p' | grep -vE '^(libc|ld-linux.*)\.so' || true)
if [ -n "$needed" ]; then
	echo "libpaxshm.so needs more than libc:" $needed
	bad=1
fi

for name in $(nm --defined-only "$BUILD/libpaxshm.a" | awk 'NF == 3 { print $3 }' | grep -xE 'apply_command|command_decode|lock_table_.*|snapshot_.*'); do
	echo "libpaxshm has $name: only the agent links shm/state and shm/snapshot"
	bad=1
done

for name in $(sed -n 's/^struct \(paxshm_[a-z_]*\) {.*/\1/p' lib/paxshm.h); do
	grep -q "^RELEASED($name," lib/abi.c && continue
	echo "struct $name: lib/abi.c does not pin its size"
	bad=1
done

pages=$(ls docs/*.3 2>/dev/null || true)
for name in $header; do
	# shellcheck disable=SC2086
	if [ -z "$pages" ] || ! sed 's/\\//g' $pages | grep -qw "$name"; then
		echo "$name: no manual page in docs/*.3 names it"
		bad=1
	fi
done

exit $bad
