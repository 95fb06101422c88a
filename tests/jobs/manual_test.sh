#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# The lines of docs/jobs.md as they are printed, as an ordinary user of a Slurm cluster with three nodes.
# The installation compiles everything, so it is copied from $BUILD unless FROM_SOURCE is set (make jobs-long).
# shellcheck disable=SC2016,SC2317
set -u

if [ -z "${NODES_HOME:-}" ]; then
	why=$(tests/jobs/nodes -q) || { echo "not tried: docs/jobs.md ($why)" && exit 0; }
	command -v mpicc >/dev/null || { echo 'not tried: docs/jobs.md (no MPI: scripts/deps recipes)' && exit 0; }
	exec tests/jobs/nodes -l -- "$0"
fi
. tests/jobs/expect.sh
. tests/recipes/shown.sh
# shellcheck disable=SC2034
top=$PWD page=docs/jobs.md

rm /run/nodes/bin/{paxctl,paxshmd} # the user has only what the page installs
cd "$NODES_HOME" || exit 1
for block in install settings try append.c append.sh submit count.sh throttle.sh service.sh array.sh run pieces.sh start; do
	recipe $block
done
typed() { as-user timeout 300 bash -ec ". ./settings; $1"; }

if [ -n "${FROM_SOURCE:-}" ]; then
	git -C "$top" bundle create -q "$PWD/repository" HEAD
	status 0 typed 'REPOSITORY=$PWD/repository; . ./install'
else
	status 0 env MAKEFLAGS= make -s -C "$top" BUILD="${BUILD:-build}" install-files PREFIX="$PWD/.local"
fi

status 0 typed '. ./try'
says_only 'it works'

status 0 typed '. ./submit'
[ "$(sed 's/,.*//' results.txt)" = "$(seq -f 'line %g' 60)" ] || fail "results.txt: $(cat results.txt slurm-*.out)"
[ "$(sed 's/.* //' results.txt | sort -u | xargs)" = '0 1 2 3 4 5' ] || fail "not all ranks wrote: $(cat results.txt)"

status 0 typed 'sbatch --wait count.sh; cat slurm-*.out'
says '^paxctl: 6 acquires on 3 nodes'
[ "$(cat count)" = 6 ] || fail "count: $(cat count out)"

# No writer ends before four have begun, and the other ranks wait or have begun as well.
program checkpoint <<'END'
mkdir "permit.$PAXSHM_PERMIT" || exit
echo "1 $PAXSHM_PERMIT $(hostname)" >>writers
begun() { grep -c '^1' writers; }
until [ "$(begun)" -gt 4 ] || { [ "$(begun)" = 4 ] && paxctl why writers | grep -q '^  waits .*limit 4'; }; do
	sleep 0.05
done
echo -1 >>writers
rmdir "permit.$PAXSHM_PERMIT"
END
status 0 typed 'sbatch --wait --output=throttle.out throttle.sh'
[ "$(awk '{ now += $1; all += $1 > 0; if (now > most) most = now } END { print all, most }' writers)" = '6 4' ] ||
	fail "not six writers, four at a time: $(cat writers throttle.out)"
[ "$(awk '$1 > 0 { print $2 }' writers | sort -u | xargs)" = '0 1 2 3' ] || fail "permits: $(cat writers)"

status 0 typed 'sbatch --wait --output=service.out service.sh; cat service.out'
says '^node3$'

# No piece ends before tasks on two nodes have drawn one.
program piece <<'END'
echo "$1 $(hostname)" >>pieces
until [ "$(cut -d ' ' -f 2 pieces | sort -u | wc -l)" -ge 2 ]; do sleep 0.05; done
END
status 0 typed '. ./run; . ./start; kill $!; wait $!'
[ "$(cut -d ' ' -f 1 pieces | sort -n)" = "$(seq 0 99)" ] || fail "not each piece once: $(cat pieces slurm-*.out)"
[ "$(cut -d : -f 1 tasks.txt | xargs)" = '1 2 3 4 5 6' ] || fail "tasks.txt: $(cat tasks.txt slurm-*.out)"
exit $bad
