#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests which holders the fence leaves alone while their pool renews no lease: those that have asked for it, in any
# language, but not those of paxctl.
. tests/cluster/pool/pool.sh
finds_python 'a holder in Python that keeps running'

# Each holder prints its pid when it is inside its lock.
cat >"$work/holder.py" <<'END'
import asyncio, os, sys, time, paxshm
def stay():
    print(os.getpid(), flush=True)
    time.sleep(600)
async def in_task():
    async with paxshm.Lock("task"):
        stay()
if sys.argv[1] in ("thread", "task"):
    paxshm.keep_running()
if sys.argv[1] == "task":
    asyncio.new_event_loop().run_until_complete(in_task())
with paxshm.Lock(sys.argv[1]):
    stay()
END
${CXX:-c++} -std=c++17 -Ilib -Ilib/cxx -x c++ -o "$work/cxx" - -x none "$BUILD/libpaxshm.a" -pthread 2>/dev/null <<'END' ||
#include <cstdio>
#include <paxshm.hpp>
int main()
{
	paxshm::keep_running();
	paxshm::mutex key("cxx");
	key.lock();
	std::printf("%d\n", getpid());
	std::fflush(stdout);
	sleep(600);
}
END
	not_tried 'a holder in C++ that keeps running (no compiler for C++17)'

# start_holder LABEL COMMAND…
start_holder() {
	pid_file=$work/$1.pid
	shift
	"$@" >"$pid_file" &
	until_true "$* is inside its lock" test -s "$pid_file"
}

is_stopped() { grep -q '^State:.T' "/proc/$(cat "$work/$1.pid")/status"; }

test_only_a_program_that_has_asked_keeps_running() {
	create_pool n1 asked --lease 4 && job n1 asked asked && enter asked
	start_holder by_paxctl env PAXSHM_KEEP_RUNNING=1 sh -c 'paxctl lock --pid $$ shell && echo $$ && exec sleep 600'
	running=
	[ -x "$work/cxx" ] && start_holder cxx "$work/cxx" && running=cxx
	if [ -n "$python" ]; then
		start_holder thread "$python" "$work/holder.py" thread
		start_holder task "$python" "$work/holder.py" task
		start_holder variable env PAXSHM_KEEP_RUNNING=1 "$python" "$work/holder.py" variable
		running="$running thread task variable"
	fi
	start_holder last sh -c 'paxctl lock --pid $$ last && echo $$ && exec sleep 600'
	stall STOP
	until_true 'the holder of the last session is paused' is_stopped last
	is_stopped by_paxctl || fail 'paxctl heeds the variable'
	for label in $running; do ! is_stopped "$label" || fail "the holder '$label' is paused"; done
	stall CONT
	for label in by_paxctl last $running; do kill -s KILL "$(cat "$work/$label.pid")"; done
}

nodes n1
run_cases
