#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Tests paxctl job --filelock on three Slurm nodes. Each has a separate file system at "locks", so flock(2) succeeds on
# all nodes at once, as on GPFS. The Python interpreter has the package filelock, but not paxshm.
# shellcheck disable=SC2016
set -u

. tests/jobs/expect.sh
if [ -z "${NODES_HOME:-}" ]; then
	PYTHONPATH=$BUILD/python /usr/bin/python3 -B -c 'import filelock, paxshm' 2>/dev/null ||
		skip 'paxctl job --filelock (make python; scripts/deps recipes)'
	under_slurm 'paxctl job --filelock'
fi
. tests/recipes/shown.sh
# shellcheck disable=SC2034
page=docs/filelock.md

cd "$NODES_HOME" || exit 1
exits 0 env MAKEFLAGS= make -s -C "$top" BUILD="$BUILD" install-python PREFIX=/run/nodes
mkdir locks
for n in 1 2 3; do on-node $n mount -t tmpfs tmpfs "$PWD/locks"; done
for block in update.py update.sh; do recipe $block; done

# Each rank tries to get the lock once, and none releases it before all have tried.
cat >overlap.py <<'END'
import os, time, filelock
os.makedirs(os.environ.get("LOCKS", "locks"), exist_ok=True)
lock = filelock.FileLock(os.environ.get("LOCKS", "locks") + "/of-the-number-that-all-ranks-of-this-job-update-at-the-same-time.lock")
try:
    lock.acquire(0)
    number = int(open("number").read())
except filelock.Timeout:
    pass
open("tried/" + os.environ["SLURM_PROCID"], "w").close()
while len(os.listdir("tried")) < 3:
    time.sleep(0.01)
if lock.is_locked:
    os.write(os.open("number", os.O_WRONLY), b"%d" % (number + 1))
    os.write(os.open("updates", os.O_WRONLY | os.O_APPEND), b"+")
END

# overlap PREFIX: prints how many ranks have added 1, and the result.
cat >overlap <<'END'
rm -rf tried; mkdir tried; echo 0 >number; : >updates
"$@" srun /usr/bin/python3 overlap.py && echo "$(cat updates) $(cat number)"
END

cat >submitted.sh <<'END'
#!/bin/sh
/usr/bin/python3 -c 'import filelock; print(filelock.FileLock("locks/a.lock").acquire().lock.is_locked)'
END

# One job runs all steps, because Slurm takes seconds to start and end a job.
cat >steps.sh <<'END'
#!/bin/sh
#SBATCH --nodes=3 --ntasks-per-node=2
PATH=/run/nodes/bin:/usr/bin:/bin
SLURM_EXPORT_ENV=ALL sh update.sh
cat number
export SLURM_NTASKS_PER_NODE=1 SLURM_NTASKS=3 SLURM_NPROCS=3
sh overlap paxctl job --
sh overlap paxctl job -- paxctl job --filelock --
# Use a lock in each node's own /tmp. Then submit a job, which runs later and must not inherit this job's agents.
paxctl job --filelock -- sh -c 'LOCKS=/tmp/locks SLURM_EXPORT_ENV=ALL sh overlap &&
	sbatch --quiet --export=ALL -N 1 -n 1 --output=submitted submitted.sh'
paxctl serve pool 2>/dev/null &
sh overlap paxctl job --join pool --filelock --
kill $!
END
as-user sbatch --quiet --export=NONE --output=output steps.sh
await sh -c '[ -e output ] && [ -z "$(squeue -h)" ]'
exits 0 cat output
prints_only $'60\n+++ 1\n+ 1\n+++ 1\n+ 1'
exits 0 cat submitted
prints_only True
exit $bad
