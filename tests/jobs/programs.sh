#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# The examples for Optuna, conda, micromamba and Snakemake, as printed, in a pool on loopback.
# Optuna must be in the python3 that is first in PATH: `micromamba create -p DIR -c conda-forge optuna` installs one.
# The same holds for PyTorch (pytorch-cpu there), whose DataLoader takes locks in its workers.
# shellcheck disable=SC2016,SC2317
set -u

. tests/jobs/expect.sh
# The test runs in namespaces, so that no program can reach a network or outlive the test.
needs 'recipes for other programs' ip python3
in_namespaces 'recipes for other programs' -mnp --fork --kill-child --mount-proc
ip link set lo up || exit 1
. tests/recipes/shown.sh
page=docs/howto.md

leave_job
unset "${!CONDA@}" "${!MAMBA@}" "${!XDG_@}"
export PATH=$BUILD:$PATH PYTHONPATH=$BUILD/python PYTHONDONTWRITEBYTECODE=1
export PAXSHM_POOL=$work/pool PAXSHM_JOB_INTERFACE=lo PAXSHM_JOB_TMPDIR=$work PAXSHM_QUIET=1
patience=180 # these programs are slow to start
cd "$work" || exit 1

before_case() { use_home "$PWD"; }
after_failure() { tail -n 20 ./*.out; }

has_lines() { [ "$(wc -l <"$2")" -ge "$1" ]; } # has_lines COUNT FILE
has_waiters() { [ "$(paxctl why --file "$2" | grep -c '^ *waits ')" = "$1" ]; } # has_waiters COUNT PATH

# queue COUNT PATH COMMAND...: waits until COUNT processes wait for PATH's lock. COMMAND detects one that got past it.
queue() {
	await queued_or_passed "$@"
	! "${@:3}" || fail "a second program runs while the first has $2"
}
queued_or_passed() { has_waiters "$1" "$2" || "${@:3}"; }

# ---- Optuna ----

test_optuna_outlasts_a_killed_worker() {
	python3 -c 'import optuna' 2>/dev/null || { not_tried 'Optuna (python3 does not have it)' && return; }
	local victim worker workers=()
	cp "$top/docs/examples/search.py" .
	python3 "$top/tests/jobs/optuna_study.py" stall >victim.out 2>&1 &
	victim=$!
	await test -e stalled || return
	cp study.log before
	for worker in 1 2 3; do
		python3 search.py >"$worker".out 2>&1 &
		workers+=($!)
	done
	[ ! -L study.log.lock ] || { fail 'Optuna uses its own lock' && return; }
	queue 3 study.log eval '! cmp -s before study.log'

	kill -KILL "$victim"
	wait "$victim" 2>/dev/null
	for worker in "${workers[@]}"; do
		await has_ended "$worker" || return
		wait "$worker" || fail 'a worker has failed'
	done
	# Trial 0 belongs to the killed worker. The other workers and the journal must agree on the remaining trials.
	[ "$(sed -n 's/.* Trial \([0-9]*\) finished.*/\1/p' [123].out | sort -n)" = "$(seq 60)" ] ||
		fail 'the workers have not finished each trial once'
	exits 0 python3 "$top/tests/jobs/optuna_study.py" list
	prints_only "$(echo 0 RUNNING && seq -f '%g COMPLETE' 60)"
	echo "tried: Optuna $(python3 -c 'import optuna; print(optuna.__version__)')"
}

# ---- PyTorch ----

test_data_loader_takes_locks() {
	python3 -c 'import torch' 2>/dev/null || { not_tried 'PyTorch (python3 does not have it)' && return; }
	local method
	for method in fork spawn; do
		exits 0 setsid -w timeout "$patience" python3 "$top/tests/jobs/data_loader.py" "$method"
	done
	echo "tried: PyTorch $(python3 -c 'import torch; print(torch.__version__)')"
}

# ---- conda and micromamba ----

# Creates a conda channel with one package, whose post-link script blocks until the file "go" exists.
make_channel() {
	local index='"name": "tiny", "version": "1", "build": "0", "build_number": 0, "depends": [], "subdir": "noarch"'
	local archive=channel/noarch/tiny-1-0.tar.bz2
	mkdir -p tiny/{bin,info} channel/noarch
	echo "{$index}" >tiny/info/index.json
	echo bin/.tiny-post-link.sh >tiny/info/files
	program tiny/bin/.tiny-post-link.sh <<-'END'
		echo begin >>"$HOME/events"
		until [ -e "$HOME/go" ]; do sleep 0.1; done
		echo end >>"$HOME/events"
	END
	tar -C tiny -cjf "$archive" info/index.json info/files bin/.tiny-post-link.sh
	printf '{"info": {"subdir": "noarch"}, "packages": {"%s": {%s, "size": %d, "md5": "%.32s"}}}\n' \
		"${archive##*/}" "$index" "$(wc -c <"$archive")" "$(md5sum <"$archive")" >channel/noarch/repodata.json
}

installs_take_turns() { # installs_take_turns PROGRAM
	has_programs "$1" "$1" bzip2 || return
	local first second
	make_channel
	recipe environment.sh
	sed -i "s/-- conda /-- $1 /" environment.sh
	# The installers' own locks are turned off, to simulate nodes whose file locks do not exclude each other.
	printf '%s\n' "channels: [file://$PWD/channel]" 'no_lock: true' 'use_lockfiles: false' >.condarc
	mkdir first second
	echo tiny | tee first/requirements.txt >second/requirements.txt
	: >events

	env -C first sh -e ../environment.sh >first.out 2>&1 &
	first=$!
	await eval "has_lines 1 events || has_ended $first"
	env -C second sh -e ../environment.sh >second.out 2>&1 &
	second=$!
	queue 1 packages test -e second/env
	touch go
	wait "$first" || fail 'the first installation has failed'
	wait "$second" || fail 'the second installation has failed'
	[ "$(xargs <events)" = 'begin end begin end' ] || fail "the installations did not take turns: $(xargs <events)"
	exits 0 ls {first,second}/env/conda-meta/tiny-1-0.json
	[ -n "$(find packages -name .tiny-post-link.sh)" ] || fail 'the package is not in the cache that was locked'
	echo "tried: $1 $("$1" --version | sed 's/.* //')"
}

test_conda_takes_turns() { installs_take_turns conda; }
test_micromamba_takes_turns() { installs_take_turns micromamba; }

# ---- Snakemake ----

# The workflow's rule writes half of its result, and the rest once the file "go" exists. "rules" lists its pids.
make_workflow() {
	recipe workflow.sh
	: >rules
	cat >Snakefile <<-'END'
		import os
		onstart:
		    print(os.getpid(), file=open("snakemake.pid", "w"), flush=True)
		rule halves:
		    output: "result"
		    shell: "echo one >>result; echo $$ >>rules; until [ -e go ]; do sleep 0.1; done; echo two >>result"
	END
}

# killed_in_its_rule COMMAND...: runs Snakemake, and kills only that process during its rule, as a memory limit would.
killed_in_its_rule() {
	"$@" >killed.out 2>&1 &
	await has_lines 1 rules || return
	kill -KILL "$(cat snakemake.pid)"
	! wait $! 2>/dev/null || fail 'a killed run has succeeded'
}

has_whole_result() { [ "$(xargs <result)" = 'one two' ] || fail "result: $(xargs <result)"; }

test_snakemake_alone_stays_locked() {
	has_programs Snakemake snakemake || return
	make_workflow
	killed_in_its_rule snakemake --cores 2 || return
	kill "$(cat rules)"
	touch go
	exits 1 snakemake --cores 2 --rerun-incomplete
	prints 'cannot be locked'
}

test_snakemake_restarts_after_a_kill() {
	has_programs Snakemake snakemake || return
	make_workflow
	killed_in_its_rule sh -e workflow.sh || return
	has_ended "$(cat rules)" || fail 'the rule of the killed run goes on'
	touch go
	exits 0 sh -e workflow.sh
	has_whole_result
	echo "tried: Snakemake $(snakemake --version)"
}

test_snakemake_runs_take_turns() {
	has_programs Snakemake snakemake || return
	local first second
	make_workflow
	sh -e workflow.sh >first.out 2>&1 &
	first=$!
	await has_lines 1 rules || return
	sh -e workflow.sh >second.out 2>&1 &
	second=$!
	queue 1 .snakemake grep -q 'Building DAG' second.out
	touch go
	wait "$first" || fail 'the first run has failed'
	wait "$second" || fail 'the second run has failed'
	! has_lines 2 rules || fail 'the rule has run twice'
	has_whole_result
}

run_cases
