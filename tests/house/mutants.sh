#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The product has no hook of a mutant, and every edit that inserts one still applies. Each hook is named once in
# tests/mutants/list, or in a model of the gate, and each name of the list has a hook. The simulator's programs play the
# library, so some hooks stand in their sources.
set -eu

bad=0
tests/mutants/apply || bad=1
for file in $(grep -rlw --include='*.[ch]' MUTANT lib shm net tools bench); do
	echo "$file: has a hook of a mutant, which belongs into tests/mutants/edits"
	bad=1
done

used=$(grep -rohE '\bMUTANT\([A-Z_]+\)' tests/mutants/edits tests/sim | sed 's/.*(//; s/)//' | sort -u)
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
for name in $(echo "$listed" | grep -vxF -e "$used"); do
	echo "mutant $name: is nowhere in tests/mutants/edits"
	bad=1
done
exit $bad
