#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# paxctl each: lists, fields, runs and their failures, idle workers, the report, and the cost of more workers.
# tests/jobs/users_test.sh has the cases with pools, jobs and two users.
# shellcheck disable=SC1083,SC2016,SC2094,SC2317
set -u

. tests/common.sh
in_cluster
export SHELL=/bin/sh
unset "${!SLURM_@}"

is() { [ "$(paste -sd ' ' "$2")" = "$3" ] || fail "$1: $2 has $(paste -sd ' ' "$2"), not $3"; } # is WHAT FILE TEXT
in_array() { SLURM_JOB_ID=$1$2 SLURM_ARRAY_JOB_ID=$1 SLURM_ARRAY_TASK_ID=$2 "${@:3}"; }       # in_array ID TASK COMMAND...
is_tidy() { [ -z "$(find . -name '.paxshm-each*')" ] || fail "$1: $(find . -path '*/.paxshm-each*') stays"; }
succeeds() { wait "$2" || fail "$1: exit $?"; }                                                # succeeds WHAT PID
# The command of a piece waits until the file "go" exists.
GATE='echo {} >>runs; touch began.{}; until [ -e go ]; do sleep 0.02; done'

test_shares_the_pieces_and_waits_for_all() {
	seq 40 >list
	workers=()
	for task in 1 2 3; do
		(in_array 7 $task paxctl each list 'made/deep/{}' -c "$GATE; cat >made/deep/{}" <list &&
			[ "$(find made/deep -name '[0-9]*' -size 0 ! -path '*/.*' | wc -l)" = 40 ]) &
		workers+=($!)
	done
	until_true 'three pieces run' test -e began.1 -a -e began.2 -a -e began.3
	touch go
	for worker in "${workers[@]}"; do succeeds 'a worker' "$worker"; done
	sort -n runs | cmp -s - list || fail "the work ran for $(xargs <runs)"
	status 'finished work' 0 paxctl each list 'made/deep/{}' -- false
	is_tidy 'finished work'
}

test_runs_several_pieces_at_once() {
	seq 5 >list
	paxctl each -P 3 list 'made/{}' -c "$GATE" &
	until_true 'three pieces run' test -e began.1 -a -e began.2 -a -e began.3
	status 'the report' 1 paxctl each list 'made/{}'
	says 'the report' '0 done, 3 running, 0 failed, 2 missing'
	touch go
	succeeds 'the worker' $!
}

test_tries_a_failed_piece_once_in_each_run() {
	printf '%s\n' bad a b >list
	line=(paxctl each list 'made/{}' -c 'echo {} >>runs; [ {} != bad ] || [ -e repaired ]')
	for task in '7 1' '8 1' '7 2' '8 2' '7 1'; do
		# shellcheck disable=SC2086
		status "task $task" 1 in_array $task "${line[@]}"
		says "task $task" 'not done: bad'
	done
	is 'two arrays' runs 'bad a b bad'
	: >runs && echo c >>list
	status 'an edited list' 1 "${line[@]}" -P 4
	status 'the same line again' 1 "${line[@]}"
	sort runs >sorted && is 'two runs outside jobs' sorted 'bad bad c'
	: >runs && echo d >>list && touch repaired
	status 'a repaired piece' 0 "${line[@]}"
	is 'tried pieces come last' runs 'd bad'
	is_tidy 'a repaired piece'
}

test_begins_a_killed_piece_three_times() {
	printf '%s\n' KILL TERM guard >list
	line=(paxctl each list 'made/{}' -c 'echo {} >>runs; [ {} != guard ] || kill -KILL $PPID $$; kill -s {} $$')
	for task in 1 2 3; do in_array 7 $task "${line[@]}" 2>err && fail "task $task has succeeded"; done
	status 'the last task' 1 in_array 7 4 "${line[@]}"
	says 'the last task' 'not done: guard'
	sort runs | uniq -c | xargs >counts && is 'kills' counts '3 KILL 3 TERM 3 guard'
}

test_does_not_count_the_attempt_of_a_signalled_worker() {
	printf '%s\n' a b >list
	for signal in TERM TERM USR1 TERM; do
		rm -f began.*
		SLURM_JOB_ID=70 SLURM_ARRAY_JOB_ID=7 SLURM_ARRAY_TASK_ID=0 \
			paxctl each -P 2 list 'made/{}' -c "trap 'exit 1' $signal; $GATE" 2>err &
		until_true 'both pieces run' test -e began.a -a -e began.b
		kill -s $signal $!
		wait $! 2>err && fail "a worker has succeeded after SIG$signal"
	done
	status 'the next task' 0 in_array 7 5 paxctl each list 'made/{}' -- true
	[ "$(wc -l <runs)" = 8 ] || fail "signalled workers have begun $(xargs <runs)"
}

# A batch script leads its session. The kernel would hang up its process group if the end of a command orphaned that.
test_a_stopped_worker_is_not_hung_up() {
	has_programs 'a worker that leads its session' setsid || return 0
	seq 3 >list
	setsid -w sh -c 'echo $$ >pid; exec "$@"' - paxctl each list 'made/{}' -c "$GATE" &
	until_true 'the first piece runs' test -e began.1
	kill -STOP "$(cat pid)"
	until_true 'the worker is stopped' is_stopped "$(cat pid)"
	touch go
	until_true 'the work goes on or ends' sh -c '[ -e began.3 ] || [ ! -e "/proc/$(cat pid)" ]'
	kill -CONT "$(cat pid)"
	succeeds 'the worker' $!
}

test_a_broken_worker_stops() {
	seq 6 >list
	status 'no program' 127 in_array 7 1 paxctl each list 'made/{}' -- ./absent
	status 'no program, the report' 1 paxctl each list 'made/{}'
	says 'no program' '0 failed, 6 missing'
	status 'failures' 1 in_array 7 2 paxctl each --max-failures 2 list 'made/{}' -c 'echo {} >>runs; [ {} = 3 ]'
	is 'a success resets the count' runs '2 3 4 5'
	status 'programs that are items' 1 paxctl each list 'other/{}' -- ./{}
	says 'programs that are items' '6 of 6 pieces'
}

test_idle_workers_redo_a_killed_piece_or_leave() {
	echo long >list
	JOB=$PWD/first in_array 7 1 paxctl each -n list 'made/{}' -c "$GATE" 2>/dev/null &
	until_true 'the piece runs' test -e began.long
	for task in 2 3 4; do
		{ in_array 7 $task paxctl each -n list 'made/{}' -c 'echo {} again >>runs'; echo $? >>ended; } &
	done
	until_true 'two workers leave' sh -c '[ "$(wc -l <ended)" = 2 ]'
	kill_job "$PWD/first"
	wait
	is 'one worker stays' runs 'long long again'
	is 'idle workers' ended '0 0 0'
}

# After the quick first piece, the worker takes the others together.
test_a_slow_piece_does_not_hold_up_its_batch() {
	seq 6 >list
	paxctl each list 'made/{}' -c "[ {} != 2 ] || { $GATE; }" &
	first=$!
	until_true 'the slow piece runs' test -e began.2
	paxctl each list 'made/{}' -- true &
	until_true 'the other pieces are done' test -e made/3 -a -e made/6
	touch go
	succeeds 'the first worker' $first
	succeeds 'the second worker' $!
}

test_a_new_run_ignores_the_cursor_of_killed_workers() {
	seq 4 >list
	JOB=$PWD/first paxctl each list 'made/{}' -c "[ {} != 3 ] || { $GATE; }" &
	until_true 'the third piece runs' test -e began.3
	kill_job "$PWD/first"
	wait
	rm made/1 runs
	status 'the next run' 0 paxctl each list 'made/{}' -c 'echo {} >>runs'
	is 'the next run' runs '1 4 3'
	is_tidy 'the next run'
}

test_ends_although_outputs_vanish() {
	printf '%s\n' a b >list
	status 'outputs that remove each other' 1 paxctl each list 'made/{}' -c 'rm -f made/a made/b; : {}'
	says 'outputs that remove each other' 'keeps vanishing'
}

test_replaces_fields() {
	printf '%s\n' raw/s.1.fq raw/s.1.fq d.x/plain >list
	status 'fields' 0 paxctl each list 'made/{#}{/.}' -- printf '%s\n' {} {.} {/} x{/.} {#} '{y}'
	is 'fields' out 'raw/s.1.fq raw/s.1 s.1.fq xs.1 1 {y} d.x/plain d.x/plain plain xplain 2 {y}'
	status 'no field' 0 paxctl each list 'numbered/{#}' -- echo
	sed -i 1,2d list && echo new >>list
	status 'an edited list' 0 paxctl each list 'numbered/{#}' -c echo
	is 'an edited list' out 'd.x/plain new'
}

test_never_lets_the_shell_parse_an_item() {
	item=$' it\'s "$(touch ran)" `touch ran` \\ * {#}'
	printf '%s\n' "$item" >list
	n=0
	for line in 'printf %s {}' 'printf %s' 'printf %s "{}"' "printf %s '{}'" 'printf %s "$(printf %s {})"' \
		'printf %s "`printf %s {}`"' $'# it\'s a comment\nprintf %s {}' $'cat <<END\n{}\nEND' \
		$'cat <<-"END" >/dev/null\n\tit\'s\n\tEND\nprintf %s {}' '[ $(({#} << 1)) = 2 ] && [ ${#} = 0 ] && printf %s {}'; do
		for shell in /bin/sh bash; do
			status "$shell: $line" 0 env SHELL=$shell paxctl each list "made/$((n += 1))" -c "$line"
			[ "$(cat out)" = "$item" ] || fail "$shell: $line has printed $(cat out)"
		done
	done
	[ ! -e ran ] || fail 'a part of the item was run'
	for line in 'echo;' 'echo |' '' 'echo # {}' $'cat <<"END"\n{}\nEND'; do
		status "-c $line" 64 paxctl each list never -c "$line"
	done
}

test_reads_lists_as_they_are_saved() {
	status 'a spreadsheet' 0 paxctl each <(printf '\357\273\277a\r\n b\r\n\r\n \t\r\na\rc') '1/{}' -- printf '<%s>'
	is 'a spreadsheet' out '<a>< b><c>'
	status '-0' 0 paxctl each -0 - '2/{}' -- printf '<%s>' < <(printf 'a\nb\0\0c')
	is '-0' out '<a b><c>'
	status 'NUL bytes' 65 paxctl each <(printf 'a\0b\0') '3/{}' -- true
	says 'NUL bytes' 'add -0'
	status 'UTF-16' 65 paxctl each -0 <(printf '\377\376a\0') '3/{}' -- true
	says 'UTF-16' 'UTF-16'
	status 'lines with -0' 65 paxctl each -0 <(seq 2) '3/{}' -- true
	status 'an endless list' 65 paxctl each <(yes) '3/{}' -- true
	says 'an endless list' 'at most 10000000'
	status 'no list' 66 paxctl each absent '3/{}' -- true
	[ ! -e 3 ] || fail 'a refused list has made outputs'
}

test_refuses_clashing_outputs_and_incomplete_lines() {
	for items in 'a ./a' 'a/b a' 'a b/../a' 'x/a x//a' 'a b/'; do
		status "$items" 64 paxctl each <(tr ' ' '\n' <<<"$items") 'made/{}' -- true
		says "$items" "\"${items#* }\""
	done
	seq 2 >list
	status 'no field' 64 paxctl each list made/all -- true
	status 'no command' 64 paxctl each list 'made/{}' --
	status 'no output' 64 paxctl each list -- touch 'made/{}'
	status 'two lists' 64 paxctl each list list 'made/{}' -- true
	[ ! -e made ] || fail 'a refused line has made outputs'
}

test_follows_the_inputs_of_each_piece() {
	seq 40 >list && mkdir in && seq -f in/%g 2 40 | xargs touch
	line=(paxctl each --input 'in/{}' list 'made/{}' -c 'echo {} | tee -a runs >made/{}')
	status 'an absent input' 1 "${line[@]}"
	says 'an absent input' 'in/1: this input does not exist'
	: >runs && touch in/1 && echo changed >in/7
	status 'a changed input' 0 "${line[@]}"
	is 'a changed input' runs '7 1'
	rm made/9
	status 'a change while the last piece fails' 1 paxctl each --input 'in/{}' list 'made/{}' \
		-c 'if [ {} = 9 ]; then echo again >in/7; exit 1; fi; cp in/{} made/{}'
	is 'a change while the last piece fails' made/7 again
}

# A listing must find a record above the output, and one that is left only in the pool or the home directory.
test_listings_do_not_trust_unfinished_outputs() {
	seq 50 >list
	paxctl once made/1 -c 'mkdir made; echo half >made/1; false'
	paxctl once made/2 -c 'echo half >made/2; false'
	paxctl once made/3 -c 'echo half >made/3; false'
	mkdir made/4 && ln -s nowhere made/5 && seq -f made/%g 7 50 | xargs touch
	for place in beside pool; do
		status "records $place" 1 paxctl each list 'made/{}'
		cut -f 2 out >items && is "records $place" items '1 2 3 4 5 6'
		rm -f made/.paxshm-unfinished-*
	done
}

test_refuses_an_input_directory_with_unfinished_output() {
	seq 3 >list && mkdir links && ln -s ../made/deep/2 links/file && mkdir nested && ln -s ../made nested/directory
	ln -s nowhere links/dangling && ln -s loop links/loop && ln -s . nested/cycle
	status 'a failed piece' 1 paxctl each list 'made/deep/{}' -c 'echo half >made/deep/{}; [ {} != 2 ]'
	for input in made links nested; do
		paxctl once --input $input $input.sum -- touch $input.sum 2>err && fail "$input was accepted"
		says "$input" "/$input/.*: the work that makes this input has not finished"
	done
	status 'the repaired piece' 0 paxctl each list 'made/deep/{}' -c 'echo whole >made/deep/{}'
	for input in made links nested; do
		status "$input, finished" 0 paxctl once --input $input $input.sum -- touch $input.sum
	done
}

test_warns_of_a_marker_that_may_hide_a_misnamed_output() {
	seq 6 >list
	status 'misnamed outputs' 0 paxctl each -P 2 list 'made/{}.bam' -c 'echo data >made/{}.sam'
	says 'misnamed outputs' 'made/.\.bam: warning: .*empty marker.*--clean'
	[ "$(wc -l <err)" = 1 ] || fail "the worker has printed $(cat err)"
	for output in 'made/{}.bai' 'done/{}' 'made/{}.DONE'; do
		status "$output" 0 paxctl each list "$output" -c 'touch made/{}.bai'
		[ ! -s err ] || fail "$output: the worker has printed $(cat err)"
	done
}

test_true_accepts_no_partial_output() {
	seq 3 >list && mkdir made && echo whole >made/1
	paxctl once made/2 -c 'echo half >made/2; false'
	status 'without a stamp' 1 paxctl each list 'made/{}' -- true
	says 'without a stamp' 'made/2: .*paxctl once'
	status 'with a stamp' 1 in_array 7 1 paxctl each --stamp new list 'made/{}' -- true
	says 'with a stamp' '2 of 3 pieces'
	[ ! -e made/3 ] || fail 'a marker has taken the place of a result'
	is 'partial output stays' made/2 half
	status 'the work' 0 in_array 7 1 paxctl each --stamp new list 'made/{}' -c 'echo {} | tee -a runs >made/{}'
	sort runs >sorted && is 'the work' sorted '2 3'
}

test_keeps_outputs_in_their_directory() {
	mkdir work raw && cd work && printf '%s\n' a..b ../raw/c.x >list || return
	status 'a fixed directory' 64 paxctl each list 'made/{}' -- echo
	says 'a fixed directory' 'use {/}'
	[ ! -e made ] || fail 'a refused list has made outputs'
	for output in '{}.out' '{.}.bam' '../made/{/}'; do
		status "$output" 0 paxctl each list "$output" -- echo
	done
}

test_does_not_wait_for_its_own_lock() {
	seq 2 >list && mkdir made
	status 'an exclusive lock' 64 paxctl lock --file made/1 -- paxctl each list 'made/{}' -- echo
	says 'an exclusive lock' 'made/1: .*paxctl around it'
	status 'a shared lock' 64 paxctl lock -s --file made/1 -- paxctl each list 'made/{}' -- echo
}

test_one_worker_names_a_holder_that_is_no_worker() {
	echo 1 >list && mkdir made
	paxctl once made/1 -c "${GATE//'{}'/1}" &
	until_true 'the holder runs' test -e began.1
	for task in 1 2 3; do in_array 7 "$task" paxctl each list 'made/{}' -- false 2>>told & done
	sleep 10 # The notice is due only then.
	until_true 'a worker names the holder' grep -q 'waiting for .*made/1' told
	sleep 2 # Each worker gets another turn.
	touch go
	wait
	[ "$(wc -l <told)" = 1 ] || fail "the workers have printed $(cat told)"
	is_tidy 'a notice'
}

test_refuses_fields_that_a_shell_would_parse() {
	echo 'a  *; touch ran' >list
	for shell in 'sh -c' '/bin/bash -ec' 'env bash --norc -eo pipefail -c'; do
		# shellcheck disable=SC2086
		status "$shell" 64 paxctl each list never -- $shell 'echo {}'
		says "$shell" 'option -c'
	done
	status 'a quoted case' 64 paxctl each list never -c 'echo "$(case x in x) echo {};; esac)"'
	status 'an argument' 0 paxctl each list first -- sh -c 'echo "$1"' sh {}
	is 'an argument' out 'a  *; touch ran'
	status 'an assigned case' 0 paxctl each list second -c 'x=$(case x in x) echo {};; esac); echo "$x"'
	is 'an assigned case' out 'a  *; touch ran'
}

test_reports_without_working() {
	printf '%s\n' good bad >list
	status 'before any work' 1 paxctl --socket none each list 'made/{}'
	[ ! -e made ] || fail 'the report has made a directory'
	paxctl each list 'made/{}' -- test good = 2>err
	echo $'odd\tname' >>list
	status 'the report' 1 paxctl each list 'made/{}'
	is 'the report' out $'failed\tbad missing\todd\tname'
	says 'the report' '1 done, 0 running, 1 failed, 1 missing'
}

test_removes_the_old_records_of_dropped_items() {
	printf '%s\n' good bad >list
	paxctl each list 'made/{}' -- test good = 2>err
	touch -d '31 days ago' made/.paxshm-each.*/*
	status 'a shorter list' 0 paxctl each <(echo good) 'made/{}' -- false
	is_tidy 'a shorter list'
}

test_shows_progress_only_on_a_terminal() {
	has_programs 'the progress line' script || return 0
	seq 3 >list
	TERM=xterm script -qfec "paxctl each list 'made/{}' -c '$GATE'" screen >/dev/null </dev/null &
	until_true 'the line appears' grep -q '1 of 3 begun' screen
	touch go
	succeeds 'on a terminal' $!
	status 'in a log' 0 env TERM=xterm paxctl each list 'other/{}' -- true
	[ ! -s err ] || fail "a log has $(cat err)"
}

# One survey and one final check list the directory twice each for its outputs.
test_more_workers_do_not_list_more_often() {
	has_programs 'the cost of workers' strace || return 0
	strace -o trace true 2>err || return 0
	seq 300 >list && mkdir made && seq -f made/%g 17 300 | xargs touch
	strace -f -o trace -e trace=openat bash -c 'for _ in {1..16}; do paxctl each list "made/{}" -c "$0" & done; wait' \
		"$GATE" &
	until_true 'all pieces run' sh -c '[ "$(wc -l <runs)" = 16 ]'
	touch go
	wait
	listings=$(grep -c '/made", .*O_DIRECTORY' trace)
	[ "$listings" -le 6 ] || fail "the outputs were listed $listings times"
}

run_cases
