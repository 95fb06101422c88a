#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests the end of a job script that uses its pool itself: its named programs end, and its agent outlasts all other
# programs. No batch system kills what the script leaves. CASE=NAME runs one case.
. tests/cluster/pool/pool.sh

finds_python 'job scripts in Python' || skip_rest
export python

nodes n1 n2

# begin POOL: starts a server whose lease is longer than any wait, and exports the case's directory as $here.
begin() { export here="$PWD" && start_pool n2 "$1" --lease 600; }

# script TEXT: runs the text in $here, as Slurm runs a job script.
script() {
	task n1 "$pool" env JOB="$pool" SLURM_JOB_ID=7 timeout --foreground "$patience" \
		sh -ec 'cd "$here"; export SLURM_TASK_PID=$$; '"$1" >/dev/null ||
		{ fail "the script exits with $?" && false; }
}

# python_script CODE: the same for a script in Python. Its code, and that of `worker(CODE)`, can use these functions.
python_script() { CODE=$1 script 'exec "$python" "$work/script.py" "$CODE"'; }
cat >"$work/script.py" <<'END'
import os, pathlib, socket, subprocess, sys, time
import paxshm

def touch(name):
    pathlib.Path(name).touch()

def wait_for(name):
    while not os.path.exists(name):
        time.sleep(0.02)

def worker(code):
    subprocess.Popen([sys.executable, __file__, code])

def service(text=":"):
    paxshm.ensure("service", ["sh", "-c", text + "; paxctl publish x; while :; do sleep 0.1; done"], timeout=60)
    paxshm.find("service", timeout=60)

exec(sys.argv[1])
END

other() { task n2 "$pool" paxctl "$@"; }
appears() { until_true "$1 appears" test -e "$here/$1"; }
is_free() { other run -w 20 "$1" -- true || fail "the name $1 outlasts the script"; }
stop_agent() { agent=$(job_processes "$pool" | xargs ps -o pid=,args= -p | awk '/--job/ { print $1 }') && kill -s STOP "$agent"; }
has_requests() { on n1 ss -Hxlp | grep "?.*pid=$agent," | grep -q "LISTEN *$1 "; }

# The agent terminates the service when the script exits. Only then does the worker take its lock.
test_a_worker_keeps_the_lock_that_it_takes_as_the_script_exits() {
	begin worker
	python_script 'service("trap \"touch exits\" TERM")
worker("""with paxshm.Lock("first"): touch("joined")
wait_for("exits")
with paxshm.Lock("data"): touch("holds"), wait_for("end")
touch("released")""")
wait_for("joined")'
	appears holds
	is_free service
	is_taken 'the worker' other lock -n data
	touch "$here/end"
	appears released
	other lock -w 20 data -- true || fail 'the release has reached no agent'
	until_true 'the agent ends after the worker' job_is_gone "$pool"
}

test_named_programs_end_although_a_lock_is_held() {
	begin held
	python_script 'paxshm.ensure("server", [sys.executable, __file__, """with paxshm.Lock("database"):
    touch("serves"), time.sleep(600)"""], timeout=60)
worker("""with paxshm.Lock("data"): touch("holds"), wait_for("end")""")
wait_for("serves"), wait_for("holds")'
	is_free server
	other lock -w 20 database -- true || fail "the server's lock outlasts the script"
	is_taken 'the worker' other lock -n data
}

# The program of `run` has a session of its own besides its guard's, and counts its signals.
test_each_kind_of_named_program_gets_one_sigterm() {
	begin kinds
	cat >"$here/count.py" <<-'END'
		import signal, sys, time, paxshm
		signal.signal(signal.SIGTERM, lambda *_: print("TERM", flush=True))
		with paxshm.Lock(sys.argv[1]):
		    print("runs", flush=True)
		    time.sleep(600)
	END
	ln -s "$BUILD/paxctl" "$here/link"
	script './link run run -- "$python" count.py run >run &
		paxctl ensure --restart --output ensure ensure -- "$python" count.py ensure >/dev/null
		"$python" count.py kill >kill &
		paxctl register --kill --pid $! kill >/dev/null
		until [ -s run ] && [ -s ensure ] && [ -s kill ]; do sleep 0.1; done
		paxctl run --restart fails -- false 2>/dev/null &
		until paxctl lookup '"$maybe_json"' fails 2>&1 | grep -qE "state.: .waiting|does not run"; do sleep 0.1; done
		paxctl run run -- touch standby &
		until paxctl why '"$maybe_json"' run | grep -qE "\"pid\": $!,|waits +pid $! "; do sleep 0.1; done
		exec paxctl alive run'
	for name in run ensure kill; do
		is_free $name
		[ "$(grep -c TERM "$here/$name")" = 1 ] || fail "the program of $name: $(cat "$here/$name")"
	done
	until_true 'the job ends' job_is_gone "$pool"
	[ ! -e "$here/standby" ] || fail 'a standby has started its program after the end of its job'
}

test_a_process_that_has_only_registered_keeps_its_name() {
	begin registered
	script '"$python" "$work/script.py" "paxshm.register(\"own\", \"x\"), wait_for(\"end\")" &
		until [ -e end ]; do sleep 0.1; done &
		paxctl register --pid $! watched
		exec paxctl lookup -w 60 own'
	for name in own watched; do
		other alive $name >/dev/null || fail "the name $name is free while its process runs"
	done
	touch "$here/end"
	for name in own watched; do is_free $name; done
}

test_a_script_that_has_registered_itself_is_not_terminated() {
	begin itself
	script 'paxctl register --kill itself; exec paxctl alive itself'
	is_free itself
}

test_a_forked_child_does_not_hide_the_exit() {
	begin forks
	python_script 'service()
if not os.fork(): wait_for("end"), os._exit(0)'
	is_free service
}

# join() exports the agent's socket. A helper that has only this variable keeps the agent, unless the job ends.
test_a_helper_without_a_session_does_not_outlast_the_script() {
	begin helper
	joins='paxshm.join(os.environ.pop("PAXSHM_POOL")), paxshm.lookup("x")
os.symlink(os.environ["PAXSHM_SOCKET"], "socket")
worker("""wait_for("locks")
with paxshm.Lock("k"): touch("locked")""")'
	CODE=$joins script '"$python" "$work/script.py" "$CODE"; [ -e socket ]; touch locks'
	appears locked
	until_true 'the agent ends after the helper' job_is_gone "$pool"
	rm "$here/socket" "$here/locks"
	python_script "$joins"
	[ ! -e "$here/socket" ] || fail 'the agent outlasts the script'
}

# The agent is stopped until the script has asked why it waits.
test_a_question_that_was_given_up_is_no_exit() {
	begin late
	mkfifo "$here/go"
	script 'paxctl ensure service -- sleep 600; echo $$ >pid; cat go
		exec paxctl lock k -- paxctl alive service 2>said' &
	appears pid
	stop_agent && : >"$here/go"
	until_true 'the script asks' grep -qs waiting "$here/said"
	kill -s CONT "$agent"
	wait $! && is_free service || fail "the script: $(cat "$here/said")"
}

# The script connects once more, and asks before it reads its admission, as the library does after five seconds.
test_a_question_that_crosses_the_admission_is_no_exit() {
	begin crosses
	python_script 'service()
def peer(fd):
    try: return socket.fromfd(int(fd), socket.AF_UNIX, socket.SOCK_STREAM).getpeername()
    except OSError: return ""
name, = (name for name in map(peer, os.listdir("/proc/self/fd")) if name[:12] == b"\0paxshm-join")
joins, asks = socket.socket(socket.AF_UNIX), socket.socket(socket.AF_UNIX)
joins.connect(name), asks.connect(name + b"?"), asks.recv(1)
assert paxshm.lookup("service")'
}

# The agent is ready at once, but the script that has started it reads so only after its question.
test_a_question_of_the_agents_parent_is_no_exit() {
	begin parent
	printf '%s\n' '#!/bin/sh' 'cd "$here" && echo >>starts && exec 4<&0' \
		'paxshmd "$@" <&4 | { until [ -s said ]; do sleep 0.1; done; cat; } &' >"$here/slow" && chmod +x "$here/slow"
	script 'PAXSHM_PAXSHMD=$PWD/slow exec paxctl lock k -- true 2>said'
	[ "$(wc -l <"$here/starts")" = 1 ] || fail 'the first agent has left'
}

test_unloading_the_library_is_no_exit() {
	begin unloads
	python_script 'import ctypes, _ctypes
service()
library, session = ctypes.CDLL(os.environ["BUILD"] + "/libpaxshm.so"), ctypes.c_void_p()
assert not library.paxshm_open(ctypes.byref(session), None) and not library.paxshm_close(session)
_ctypes.dlclose(library._handle)
assert paxshm.lookup("service")'
}

test_paxctl_job_names_a_holder_that_its_command_leaves() {
	begin left
	for mode in --exclusive --shared; do
		script 'PAXSHM_QUIET=1 paxctl job -- sh -c "paxctl lock '"$mode k$mode"' -- sh -c \"echo \\\$\\\$ >pid; exec sleep 600\" 2>/dev/null &
			until [ -s pid ]; do sleep 0.1; done" 2>said'
		grep -q "process $(cat "$here/pid") still holds the lock k$mode" "$here/said" || fail "paxctl job: $(cat "$here/said")"
		rm "$here/pid"
	done
	script 'PAXSHM_QUIET=1 paxctl job -- paxctl ensure -a server -- \
		paxctl lock k -- sh -c "paxctl publish x; exec sleep 600" 2>said'
	[ ! -s "$here/said" ] || fail "of a named program, which it stops, paxctl job says: $(cat "$here/said")"
}

# exit_in_turn POOL: the agent is stopped until the script and then another program have announced their exit. Fails if
# that has taken the six seconds for which a script waits, or the two after which a service gets SIGKILL.
exit_in_turn() {
	begin "$1"
	python_script 'service("trap \"sleep 0.5; kill -0 $SLURM_TASK_PID && touch waited; exit\" TERM")
worker("""paxshm.lookup("service"), touch("joined"), wait_for("second")""")
wait_for("first")' &
	appears joined && stop_agent
	exited=$(date +%s%3N)
	touch "$here/first" && until_true 'the script exits' has_requests 1
	touch "$here/second" && until_true 'the worker exits' has_requests 2
	kill -s CONT "$agent"
	resumed=$(date +%s%3N)
	wait $! || fail 'the script has failed'
	ended=$(date +%s%3N)
	[ $((ended - exited)) -lt 6000 ] && [ $((ended - resumed)) -lt 2000 ]
}

# A try that has run out of time, as on an overloaded machine, shows nothing and is repeated.
test_a_later_exit_does_not_let_the_script_go() {
	for try in 1 2 3; do
		mkdir $try && cd $try || return
		if exit_in_turn later$try || [ -e waited ]; then break; fi
	done
	[ -e waited ] || fail 'the script has not waited for the end of its service'
}

# This case runs alone, because it must end within the six seconds for which an exiting script waits for its agent.
cases_alone=a_later_exit_does_not_let_the_script_go
run_cases
