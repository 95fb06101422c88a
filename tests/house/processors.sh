#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# What x86 does not need and no test on it can miss: on Arm and POWER a change begins with a barrier, and a turn of a spin waits.
set -eu

bad=0
# A new agent may round the counter up to even by a store of its own.
if grep -rnE 'atom_(store|add)_[a-z_]*\(&[^,]*changing,' lib shm tools | grep -v '& ~1ull'; then
	echo 'write "changing" with atom_change_begin() and atom_change_end()'
	bad=1
fi

if ! command -v clang >/dev/null; then
	echo 'not tried: the instructions for Arm and POWER (clang is missing)'
	exit $bad
fi

# expect TARGET STATEMENT PATTERN: the instructions of STATEMENT, in one line, match PATTERN.
expect() {
	code=$(printf '#include "shm/atom.h"\nvoid f(uint64_t *counter, uint64_t *data) { %s; }\n' "$2" |
		clang --target="$1" -ffreestanding -I. -O2 -S -o - -x c - | tr '\n\t' '  ')
	if ! echo "$code" | grep -qE "$3"; then
		echo "$1: $2 lacks $3: $code"
		bad=1
	fi
}

expect aarch64-linux-gnu 'atom_change_begin(counter); *data = 1' ' str .* dmb +ish .* str '
expect powerpc64le-linux-gnu 'atom_change_begin(counter); *data = 1' ' std .* lwsync .* std '
expect aarch64-linux-gnu 'atom_pause()' ' isb '
expect powerpc64le-linux-gnu 'atom_pause()' ' (mftb|mfspr) '
exit $bad
