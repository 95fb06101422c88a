#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Calls by name under Slurm, in a job and in an array. First the SQLite recipe of docs/names.md runs as printed. Then
# ranks end at random times, while servers and voters are killed. SEED chooses the times, and TASKS the array's size.
# shellcheck disable=SC2016,SC2317
set -u
: "${TASKS:=24}" "${SEED:=1}"

. tests/jobs/expect.sh
under_slurm 'calls by name under Slurm'
. tests/recipes/shown.sh
cd "$NODES_HOME" || exit 1
RANDOM=$SEED patience=600

typed() { as-user env PYTHONPATH="$BUILD/python" PYTHONDONTWRITEBYTECODE=1 timeout "$patience" bash -ec "$1"; }
exits 0 typed 'PAXSHM_POOL=mine paxctl job -- true' # create the pool here: a batch job refuses on a tmpfs

run_recipe() { # run_recipe BLOCK
	for block in writer.py compute.py "$1"; do recipe "$block"; done
	exits 0 typed ". './$1'"
	await queue_is_empty
	exits 0 typed 'python3 -c "import sqlite3
print(*sqlite3.connect(\"results.db\").execute(\"SELECT count(DISTINCT task), count(*), sum(value) FROM results\"))"'
	prints_only '(6, 60, 1710.0)'
	! grep . slurm-*.out || fail 'the tasks have complained'
}

test_recipe_in_a_job() { run_recipe job; }

test_recipe_in_an_array() { run_recipe array; }

# Writes the test's programs. The nodes share one kernel, so flock shows whether two servers run at once.
write_programs() {
	install -m 666 /dev/null events
	cat >server.py <<'END'
import fcntl, os, socket, sqlite3, time, paxshm

events = open("events", "a", buffering=1)
try:
    fcntl.flock(events, fcntl.LOCK_EX | fcntl.LOCK_NB)
except BlockingIOError:
    events.write("overlap\n")
events.write(f"server {socket.gethostname()} {os.getpid()}\n")
db = sqlite3.connect("calls.db")
db.execute("CREATE TABLE IF NOT EXISTS calls (id TEXT)")

def store(data):
    events.write(f"handled {data.decode()}\n")
    time.sleep(0.005)
    with db:
        db.execute("INSERT INTO calls VALUES (?)", [data.decode()])
    return data

paxshm.serve(store)
END
	cat >rank.py <<'END'
import errno, itertools, os, random, sys, time, paxshm

events = open("events", "a", buffering=1)
rank = f"{os.environ['SLURM_JOB_ID']}.{os.environ['SLURM_PROCID']}"
random.seed(sys.argv[1] + rank)
end = time.monotonic() + random.uniform(1, float(sys.argv[2]))
events.write(f"begins {rank}\n")
for n in itertools.takewhile(lambda n: n < 2 or time.monotonic() < end, itertools.count()):
    call = f"{rank}/{n}/{'idempotent' if n % 2 else 'once'}"
    server = paxshm.Name("store", [sys.executable, "server.py"], idempotent=bool(n % 2))
    began = time.monotonic()
    try:
        reply = server.call(call.encode(), 180)
        events.write(f"answered {call} {reply.decode()} {time.monotonic() - began:.1f}\n")
    except paxshm.Error as error:
        events.write(f"failed {call} {errno.errorcode[error.errno]} {error}\n")
    time.sleep(random.uniform(0, 0.05))
events.write(f"ends {rank}\n")
END
	cat >check.py <<'END'
import collections, sqlite3, sys

events = collections.defaultdict(list)
for kind, *words in map(str.split, open("events")):
    events[kind].append(words)
stored = {call for call, in sqlite3.connect("calls.db").execute("SELECT id FROM calls")}
handled = collections.Counter(call for call, in events["handled"])
struck = {job for job, in events["struck"]}
survivors = [rank for rank, in events["begins"] if rank.split(".")[0] not in struck]
failed = [words for words in events["failed"] if words[0].split("/")[0] in survivors]

faults = ["two servers have run at once" for _ in events["overlap"]]
faults += [f"{call} got the reply {reply}" for call, reply, _ in events["answered"] if reply != call]
faults += [f"{call} was answered, but not stored" for call, *_ in events["answered"] if call not in stored]
faults += [f"{call} was handled {n} times" for call, n in handled.items() if n > 1 and call.endswith("once")]
faults += [" ".join(words) for words in failed if words[0].endswith("idempotent") or words[1] != "EPIPE"]
faults += [f"{rank} has not ended" for rank in survivors if [rank] not in events["ends"]]
faults += [f"no {what} was killed" for what in ("server", "voter") if [what] not in events["killed"]]
if len(events["begins"]) != int(sys.argv[1]):
    faults.append(f"{len(events['begins'])} ranks have begun")
print(f"{len(events['answered'])} calls answered, {len(failed)} failed, {sum(n > 1 for n in handled.values())} repeated;",
      f"longest {max(float(words[2]) for words in events['answered'])} s; {len(events['server'])} servers;",
      f"killed: {dict(collections.Counter(what for what, in events['killed']))}", *faults[:20], sep="\n")
sys.exit(bool(faults))
END
}

kill_server() {
	local pid
	pid=$(pgrep -u nobody -f '^[^ ]*python3 server.py') && kill -KILL "$pid" && echo 'killed server' >>events
}

# Kills the voter's agent, which runs on the job's first node. The keeper restarts it.
kill_voter_of_job() {
	on-node 1 sh -c 'kill -KILL "$(pgrep -n -u nobody -x paxshmd)"' && echo 'killed voter' >>events
}

# Kills the whole task that runs the voter, so that another task must take the voter over.
kill_voter_of_pool() {
	local owner job
	owner=$(pgrep -o -x pool-owner) && job=$(job_of "$owner") && grep -q "^begins $job\\." events || return
	echo "struck $job" >>events
	# shellcheck disable=SC2046
	kill -KILL $(processes_of "$job")
	echo 'killed voter' >>events
}

# storm RANKS KILL_VOTER SUBMISSION: injects faults until the job ends. Every third fault hits the voter, up to 3 times.
storm() {
	local faults=0
	write_programs
	exits 0 typed "$3"
	await grep -q ^answered events
	until queue_is_empty; do
		sleep "$((1 + RANDOM % 2)).$((RANDOM % 10))"
		if ((faults % 3 == 1 && faults < 9)); then "$2"; else kill_server; fi 2>/dev/null && ((++faults))
	done
	as-user python3 check.py "$1" || fail "the checker has found faults: $(tail slurm-*.out)"
}

test_storm_in_a_job() {
	storm 6 kill_voter_of_job "sbatch --nodes=3 --ntasks=6 --wrap 'paxctl job -- srun python3 rank.py $SEED 40'"
}

test_storm_in_an_array() {
	storm "$TASKS" kill_voter_of_pool "PAXSHM_POOL=mine sbatch --array=1-$TASKS --wrap 'python3 rank.py $SEED 8'"
}

run_cases
