#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs the examples in docs/examples as the manual prints them, as an ordinary user's jobs on three Slurm nodes.
# shellcheck disable=SC2016
. tests/examples/nodes.sh
page=docs/c.md
cp -r "$top"/docs/examples/* "$BUILD/python/paxshm" . || exit 1

# Six ranks write 20 datasets each.
cat >complete.py <<'END'
import h5py
found = {name: list(dataset[:]) for name, dataset in h5py.File("results.h5").items()}
assert found == {f"rank{r}-step{s}": [r + s * i for i in range(1000)] for r in range(6) for s in range(20)}
END

results() {
	rm -f results.h5
	user sbatch --wait -N 3 results.sh "$@"
	user python3 complete.py

	# A holder dies. The program must fail on the owner-died flag, and leave that flag set for the next holder.
	user paxctl job -- sh -c 'python3 -c "$0" && ! "$@" && ! "$@"' \
		'import os, paxshm; lock = paxshm.Lock(paxshm.file_key("results.h5")); lock.acquire(); os._exit(0)' "$@"
	[ "$(grep -c 'a rank died' out)" = 2 ] || fail "$*: after a death: $(cat out)"

	# The flag outlasts the job, so it must not stop a run without the damaged file.
	rm results.h5
	user paxctl job -- "$@"
}

if command -v h5fc >/dev/null && as-user python3 -c 'import h5py' 2>/dev/null; then
	for file in Build results.sh; do recipe $file; done
	user sh -e Build
	user h5cc -Wall -Wextra -Wpedantic -Werror -Iusr/include -c results.c
	user h5fc -std=f2008 -Wall -Wextra -Werror -Iusr/lib/fortran/paxshm -c results.f90
	results ./results-c
	results ./results-fortran
	results python3 results.py
else
	not_tried 'the HDF5 examples (h5fc or h5py is missing: scripts/deps recipes)'
fi

# This mock sort continues only when a second task waits for the lock, or has wrongly begun to sort too.
cat >bin/sort <<'END'
#!/bin/sh
echo >>sorts
until [ "$(wc -l <sorts)" -gt 1 ] || paxctl why --file words.sorted | grep '^  waits' | grep -qv nobody; do sleep 0.1; done
command -p sort "$@"
END
chmod 755 bin/sort
printf '%s\n' f e d c b a >words.txt
user sbatch --wait cache.sh
[ "$(wc -l <sorts)" = 1 ] || fail "the cache was built $(wc -l <sorts) times"
[ "$(cat slurm-*_[1-6].out | xargs)" = 'a b c d e f' ] || fail "the tasks wrote: $(cat out)"
rm bin/sort

page=docs/examples/README.md recipe 'run the examples'
for first in 1 31; do
	rm -rf pieces
	user sh -e 'run the examples'
	[ "$(grep -E '^(pieces/|step )' out | sort -V)" = "$(seq -f pieces/%g 0 19 && seq -f 'step %g' $first $((first + 29)))" ] ||
		fail "not each piece and step once: $(cat out)"
	grep -xE '[0-9]+-[123]' out >>tickets
done
[ "$(sort -u tickets | wc -l)" = 6 ] || fail "not six different tickets: $(cat tickets)"
exit $bad
