#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Nothing that ships has a mutant in it; each mutant of the sources stands in tests/mutants/list, once,
# or in the gate's model test, and each of the list in the sources. The simulator's programs play the library: some mistakes of theirs are built in there.
set -eu
BUILD=${BUILD:-build}

bad=0
sources=$(find lib shm net tools bench $(find tests -maxdepth 1 -name sim 2>/dev/null) -name '*.[ch]' ! -path lib/base/mutant.h)
# shellcheck disable=SC2086
used=$(grep -ohE '\bMUTANT\([A-Z_]+\)' $sources | sed 's/.*(//; s/)//' | sort -u)
listed=$(sed -n 's/^\([A-Z_][A-Z_]*\)|.*/\1/p' tests/mutants/list | sort)
modelled=$(grep -ohE '"[A-Z_]+"' tests/model/*_model_test.c | tr -d '"')
for name in $(printf '%s\n' "$listed" | uniq -d); do
	echo "tests/mutants/list: $name stands there twice"
	bad=1
done
for name in $(echo "$used" | grep -vxF -e "$listed" -e "$modelled"); do
	echo "mutant $name: is not in tests/mutants/list"
	bad=1
done
for name in $(echo "$listed" | grep -vxF -e "$used" -e "$(ls tests/mutants/edits)"); do
	echo "mutant $name: is nowhere in the sources"
	bad=1
done
for edits in tests/mutants/edits/*; do
	while read -r file script; do
		sed "$script" "$file" | cmp -s - "$file" || continue
		echo "$edits: changes nothing in $file"
		bad=1
	done <"$edits"
done

objects=$(find "$BUILD/lib" "$BUILD/shm" "$BUILD/net" "$BUILD/tools" "$BUILD/bench" -name '*.o' 2>/dev/null || true)
if [ -n "$objects" ]; then
	# shellcheck disable=SC2086
	found=$(nm -A $objects 2>/dev/null | grep -w paxshm_mutant || true)
	if [ -n "$found" ]; then
		echo "built with mutants: $found"
		bad=1
	fi
fi
exit $bad
