#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# docs/examples as its README prints it, as an ordinary user's jobs on three Slurm nodes.
# shellcheck disable=SC2016
set -u
if [ -z "${NODES_HOME:-}" ]; then
	why=$(tests/jobs/nodes -q) || { echo "not tried: the examples ($why)" && exit 0; }
	exec tests/jobs/nodes -l -- "$0"
fi

top=$PWD bad=0 page=docs/examples/README.md
. tests/recipes/shown.sh
make -s install-files BUILD="${BUILD:-build}" PREFIX="$NODES_HOME/usr" DESTDIR= || exit 1
cp -r docs/examples/* "${BUILD:-build}/python/paxshm" "$NODES_HOME" || exit 1
cd "$NODES_HOME" || exit 1
mkdir bin

fail() {
	echo "FAILED: $*"
	bad=1
}

user() {
	as-user sh -c 'PATH=$HOME/bin:$PATH; PKG_CONFIG_PATH=$HOME/usr/lib/pkgconfig exec timeout 300 "$@"' \
		user "$@" >out 2>&1 || fail "$*: $(cat out slurm-*.out)"
}

# Six ranks write 20 datasets each.
results() {
	rm -f results.h5 slurm-*.out
	user sbatch --wait -N 3 results.sh "$@"
	user python3 -c 'if True:
		import h5py
		found = {name: list(dataset[:]) for name, dataset in h5py.File("results.h5").items()}
		assert found == {f"rank{r}-step{s}": [r + s * i for i in range(1000)]
				 for r in range(6) for s in range(20)}'

	# The program must see a holder's death, which it can only through the lock.
	as-user paxctl job -- sh -c 'python3 -c "$0"; rm results.h5; ! "$@" && ! "$@" && [ ! -e results.h5 ]' \
		'import os, paxshm; lock = paxshm.Lock("results.h5"); lock.acquire(); os._exit(0)' "$@" >out 2>&1 &&
		grep -q 'a rank died' out || fail "$*: after a death: $(cat out)"
}

if command -v h5fc >/dev/null && as-user python3 -c 'import h5py' 2>/dev/null; then
	for file in Build results.sh; do recipe $file; done
	user sh -e Build
	results ./results-c
	results ./results-fortran
	results python3 results.py
else
	echo 'not tried: the HDF5 examples (h5fc or h5py is missing: scripts/deps recipes)'
fi

# This sort goes on only when a second task waits for the lock, or has begun to sort as well.
cat >bin/sort <<'END'
#!/bin/sh
echo >>sorts
until [ "$(wc -l <sorts)" -gt 1 ] || paxctl why words.sorted | grep '^  waits' | grep -qv nobody; do sleep 0.1; done
command -p sort "$@"
END
chmod 755 bin/sort
printf '%s\n' f e d c b a >words.txt
rm -f slurm-*.out
recipe Submit
user sh -e Submit
[ "$(wc -l <sorts)" = 1 ] || fail "the cache was built $(wc -l <sorts) times"
[ "$(cat slurm-*_[1-6].out | xargs)" = 'a b c d e f' ] || fail "the tasks wrote: $(cat slurm-*.out)"

# The first rank of each node starts an agent, so the module must tell the nodes apart.
if command -v mpifort >/dev/null; then
	page=docs/fortran.md
	for file in ranks.f90 'Build it with MPI'; do recipe "$file"; done
	user sbatch --wait -N 3 --output=ranks.out \
		--wrap 'sh -e "Build it with MPI" && mpirun -n 6 --oversubscribe ./ranks'
	[ "$(grep -c '^one rank at a time' ranks.out)" = 9 ] || fail "Fortran ranks: $(cat ranks.out)"
else
	echo 'not tried: Fortran ranks on three nodes (there is no mpifort here)'
fi
exit $bad
