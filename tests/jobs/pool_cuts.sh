#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Under Slurm, commands and Python programs write to files that stay open, each under its file's lock in a pool. Their
# nodes cannot reach the voter's for CUT_SECONDS. Meanwhile they keep getting SIGCONT, as from timeout(1), and the job
# that runs the voter is killed. They must keep their locks, and the next holders must find all that they wrote.
#
# `make nfs INSIDE=tests/jobs/pool_cuts.sh` uses real NFS.
# shellcheck disable=SC2016,SC2154,SC2317
set -u
: "${CUT_SECONDS:=120}"

. tests/jobs/expect.sh
if [ -z "${NODES_HOME:-}" ]; then
	why=$(tests/jobs/nodes -q) || skip "a pool under Slurm ($why)"
	make_work
	cp -rL "$BUILD/python" "$work" && chmod -R a+rX "$work"
	PYTHON_PACKAGE=$work/python tests/jobs/nodes -k "$work" -l -- "$0"
	exit
fi
mkdir -m 777 "$NODES_HOME/cuts.$$" && cd "$NODES_HOME/cuts.$$" || exit 1
pool=$PWD/pool patience=300
flags=/run/nodes/cuts.$$
mkdir -m 777 "$flags"
# Create the pool outside a batch job, which would refuse to create it on a local disk.
[ "$(stat -f -c %T .)" = nfs ] || as-user env PAXSHM_POOL="$pool" paxctl job -- true

program command <<END
paxctl lock --file \$1 -- bash -c 'exec >>\$0; touch $flags/\$0.holds
	until [ -e $flags/end ]; do echo first; sleep 1; done; echo last' \$1
echo \$? >$flags/\$1.status
END
cat >program.py <<END
import os, sys, time, paxshm
with open(sys.argv[1], "a", buffering=1) as file, paxshm.Lock(paxshm.file_key(sys.argv[1])):
    open("$flags/" + sys.argv[1] + ".holds", "w").close()
    while not os.path.exists("$flags/end"):
        print("first", file=file)
        time.sleep(1)
    print("last", file=file)
END
program program <<<"/usr/bin/python3 program.py \$1; echo \$? >$flags/\$1.status"

submit() { # submit NODE ARGUMENT...
	as-user env PAXSHM_POOL="$pool" PATH="$PATH" PYTHONPATH="${PYTHON_PACKAGE:-$NODES_HOME/.local/lib/paxshm/python}" \
		sbatch --parsable --mem=100 --oversubscribe -w "$@"
}
routes() { for n in 2 3; do for net in 77 78; do on-node $n ip route "$1" blackhole "10.$net.0.1"; done; done; }

voter=$(submit node1 --wrap "paxctl lock voter -- sh -c 'touch $flags/voter; sleep 9999'")
await test -e "$flags/voter"
files='command2 program2 command3 program3' holders=
for file in $files; do holders+=" $(submit "node${file: -1}" "${file%?}" "$file")"; done
for file in $files; do await test -e "$flags/$file.holds"; done
submit node1 -o waiters --wrap "for file in $files; do paxctl lock --file \$file -- sh -c \"echo second >>\$file\" & done; wait" >/dev/null
await as-user env PAXSHM_POOL="$pool" PATH="$PATH" sh -c 'paxctl why --file program3 | grep -q "^  waits  *host"'

routes add
for ((begun = SECONDS; SECONDS < begun + CUT_SECONDS; )); do
	sleep 5
	# shellcheck disable=SC2046
	kill -CONT $(for job in $holders; do processes_of "$job"; done) 2>/dev/null
	if [ -n "$voter" ] && ((SECONDS > begun + CUT_SECONDS / 2)); then scancel --full --signal=KILL "$voter" && voter=; fi
done
routes del
echo "after $((SECONDS - begun)) s, the waiters had been told: $(cat waiters)"
touch "$flags/end"
await queue_is_empty

for file in $files; do
	[ "$(cat "$flags/$file.status")" = 0 ] || fail "the holder of $file has failed: $(cat slurm-*.out)"
	[ "$(uniq "$file" | xargs)" = 'first last second' ] || fail "$file has: $(uniq -c "$file" | xargs)"
	echo "$file: $(uniq -c "$file" | xargs)"
done
# A job that ends before its turn to remove its sign leaves that to the next voter.
as-user env PAXSHM_POOL="$pool" PATH="$PATH" paxctl lock next -- true
! ls "$pool"/data.*/alive.*[!+] 2>/dev/null || fail 'signs of life have stayed behind'
exit $bad
