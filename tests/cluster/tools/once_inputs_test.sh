#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# paxctl once with --input and --stamp: when the work is repeated, what a failed or killed rebuild leaves, and the files
# of release 0.15.0. tests/jobs/users_test.sh has the cases with two users.
# shellcheck disable=SC2016,SC2086,SC2317
set -u

. tests/common.sh
in_cluster
export SHELL=/bin/sh

is() { [ "$(xargs <"$2")" = "$3" ] || fail "$1: $2 has $(cat "$2"), not $3"; } # is WHAT FILE TEXT
done_for() { status "$1" 0 paxctl --socket none once $2 -- false; }            # done_for WHAT ARGUMENTS
needed_for() { status "$1" 69 paxctl --socket none once $2 -- false; }
# Kills the guard, and the command with it.
DIE='kill -KILL $PPID $$'

test_follows_its_inputs() {
	mkdir -p data/conf/deep && cd data && echo 1 >ref && echo 1 >conf/deep/a && echo 1 >linked || return
	ln -s ../linked conf/link && ln -s . conf/loop && ln -s nowhere conf/dangling
	inputs='--input ref --input conf'
	for change in 'echo stale >index' 'touch -d 2020-01-01 ref' 'echo 2 >conf/deep/a' 'mv conf/deep/a conf/deep/b' \
		'echo 2 >linked' 'rm conf/deep/b'; do
		eval "$change"
		needed_for "$change" "$inputs index"
		status "$change" 0 paxctl once $inputs index -c 'echo new >>index'
		is "$change" index new
		done_for "$change" '--input conf/ --input ./ref index'
	done
	chmod g+w ref && touch conf/.paxshm-locks
	cp -a ../data ../copy && cd ../copy || return
	done_for 'a copy' "$inputs index"
	done_for 'no stamp' index
	needed_for 'a further text' "$inputs --stamp 2 index"
	status 'accepting' 0 paxctl once --stamp 2 index -- true
	done_for 'accepting' '--stamp 2 index'
	rm index
	status 'work without a stamp' 0 paxctl once index -c 'echo other >index'
	needed_for 'work without a stamp' '--stamp 2 index'
	[ ! -e .paxshm-once ] || fail "the store stays: $(ls -A .paxshm-once)"
}

test_refuses_bad_inputs() {
	mkdir folder && echo 1 >source && echo 1 >folder/inner && mkfifo pipe
	status 'an absent input' 71 paxctl once --input absent source -- true
	says 'an absent input' 'absent: this input does not exist'
	for arguments in 'source source' 'folder folder/new' 'folder/inner folder' 'pipe new'; do
		status "--input $arguments" 64 paxctl once --input $arguments -- true
	done
	status 'an empty stamp' 64 paxctl once --stamp '' new -- true
	status 'a directory without a marker' 64 paxctl once --stamp 1 folder -- true
	status 'an input that changes' 71 paxctl once --input source new -c 'echo made >new; echo 2 >source'
	says 'an input that changes' 'an input has changed'
	needed_for 'an input that changes' new
}

test_refuses_an_unfinished_input() {
	echo raw >raw
	status 'a partial file' 3 paxctl once file -c 'echo half >file; exit 3'
	status 'a partial directory' 3 paxctl once tree -c 'mkdir tree; echo half >tree/a; exit 3'
	status 'an unfinished link' 3 paxctl once link -c 'ln -s raw link; exit 3'
	ln -s file alias
	for input in file tree/ link alias; do
		status "$input" 71 paxctl once --input raw --input $input next -- touch ran
		says "$input" "/$input: the work that makes this input has not finished"
	done
	status 'under a shared lock' 71 paxctl lock -s ./file -- paxctl once --input file next -- touch ran
	echo file >list
	status 'a piece' 1 paxctl each --input {} list {}.next -- touch ran

	status 'within the work' 0 paxctl once file -c 'echo whole >file && paxctl once --input file inner -- cp file inner &&
		env -u PAXSHM_ENCLOSING paxctl once --input file child -- cp file child'
	status 'a finished input' 0 paxctl once --input file next -- cp file next
	is 'a finished input' next whole

	hold it paxctl once running 2>holder.err
	echo half >running
	status 'beside the work' 71 paxctl once --input running late -- touch ran
	let_go it 0
	[ ! -e ran ] || fail 'work has run with an unfinished input'
}

# rebuilds OUTPUT FILE PREPARATION: FILE is the output, or lies in it.
rebuilds() {
	status 'the first build' 0 paxctl once --stamp 1 "$1" -c "$3; echo old >$2"
	for line in 'exit 3' "$3; echo half >$2; exit 3" :; do
		paxctl once --stamp 2 "$1" -c "$line" 2>err && fail "$line has succeeded"
		done_for "after $line" "--stamp 1 $1"
		is "after $line" "$2" old
	done
	status 'a failure' 3 paxctl once --stamp 2 "$1" -c "$3; echo half >$2; exit 3"
	says 'a failure' 'so the previous output returns'
	paxctl once --stamp 2 "$1" -c "$3; echo half >$2; $DIE" 2>err
	needed_for 'after a kill' "$1"
	status 'after a kill' 0 paxctl once --stamp 1 "$1" -- false
	says 'after a kill' 'so the previous output returns'
	is 'after a kill' "$2" old
	{
		status 'a rebuild' 0 paxctl once --stamp 2 "$1" -c "$3; echo new >>$2"
		is 'an open reader' /dev/stdin old
	} <"$2"
	is 'a rebuild' "$2" new
	needed_for 'a rebuild' "--stamp 1 $1"
	! grep -rqs 'old\|half' .paxshm-once || fail "copies stay: $(ls -AR .paxshm-once)"
}

test_rebuilds_a_file() { rebuilds table table :; }

test_rebuilds_a_directory() {
	rebuilds tree tree/table 'mkdir tree'
	echo mine >tree/notes
	status 'notes' 0 paxctl once --stamp 3 tree -c 'mkdir tree; touch -d 2020-01-01 tree/table'
	says 'notes' 'are in .*/.paxshm-once/tree.kept-1$'
	is 'notes' .paxshm-once/tree.kept-1/notes mine
	[ -z "$(find tree -type f -newer tree/table)" ] || fail 'a purge would spare the marker'
	rm tree/table
	status 'an emptied directory' 64 paxctl once --stamp 3 tree -- false
}

test_rebuilds_a_link_and_a_marker() {
	echo 1 >one && echo 2 >two
	status 'a link' 0 paxctl once --input one link -- ln -s one link
	done_for 'a link' '--input one link'
	status 'another link' 0 paxctl once --input two link -- ln -s two link
	[ "$(cat one two link | xargs)" = '1 2 2' ] || fail "a link has taken its target along: $(ls -lAR)"

	status 'a marker' 0 paxctl once --stamp 1 marker -c :
	status 'a marker' 3 paxctl once --stamp 2 marker -c 'exit 3'
	needed_for 'a marker after a failed rebuild' marker
}

test_leaves_the_target_of_a_link_without_a_stamp() {
	mkdir raw raw/tree && echo 1 >raw/file && echo 1 >raw/tree/a
	for name in file tree; do
		status "a link to a $name" 0 paxctl once $name -- ln -s raw/$name $name
		for command in false true; do
			status "a first stamp, $command" 71 paxctl once --stamp 2 $name -- $command
			says "a first stamp, $command" "/$name: this link leads to .*/raw/$name,"
		done
		rm $name
		status 'the remedy' 0 paxctl once --stamp 2 $name -- ln -s raw/$name $name
	done
	[ "$(cat raw/file raw/tree/a | xargs)" = '1 1' ] || fail "a target has moved: $(ls -AR)"

	ln -s raw/made through
	for stamp in 1 2; do
		status 'work that writes through a link' 0 paxctl once --stamp $stamp through -c "echo $stamp >>through"
		is 'work that writes through a link' raw/made $stamp
	done
}

test_keeps_files_that_no_attempt_replaces() {
	status 'the first attempt' 3 paxctl once tree -c 'mkdir tree; echo 1 >tree/a; exit 3'
	echo mine >tree/notes
	for size in 10 20 30; do
		status "attempt $size" 3 paxctl once tree -c "mkdir tree; seq $size >tree/a; exit 3"
		says "attempt $size" 'a success deletes the files there that it has written anew'
	done
	says 'a third copy' 'are in .*/.paxshm-once/tree.kept-1$'
	status 'a success' 0 paxctl once tree -c 'mkdir tree; echo whole >tree/a'
	[ "$(cat .paxshm-once/*/*)" = mine ] || fail "the attempts have left: $(ls -AR)"
}

test_rebuilds_a_restored_backup() {
	for file in table tree/table; do
		output=${file%/*}
		build="mkdir -p $(dirname $file); echo made >$file; touch -d"
		status "$output, stamp 1" 0 paxctl once --stamp 1 $output -c "$build @1000000000 $file"
		cp -a $output backup
		status "$output, stamp 2" 0 paxctl once --stamp 2 $output -c "$build @1000000001.5 $file"
		for time in @1000000001 now; do
			touch -d $time $file
			done_for "$output with the time $time" "--stamp 2 $output"
		done
		rm -r $output && mv backup $output
		needed_for "a restored $output" "--stamp 2 $output"
	done
	done_for 'a directory has its stamp inside' '--stamp 1 tree'
}

test_resumes_only_the_same_work() {
	status 'stamp 1' 3 paxctl once --resume --stamp 1 run -c 'echo a >>run; exit 3'
	status 'stamp 2' 3 paxctl once --resume --stamp 2 run -c 'echo b >>run; exit 3'
	status 'stamp 2 again' 0 paxctl once --resume --stamp 2 run -c 'echo c >>run'
	is 'two attempts' run 'b c'
	status 'a rebuild' 3 paxctl once --resume --stamp 3 run -c 'echo d >>run; exit 3'
	is 'a failed rebuild' run 'b c'
	paxctl once --resume --stamp 3 run -c "echo e >>run; $DIE" 2>err
	status 'the end of the rebuild' 0 paxctl once --resume --stamp 3 run -c 'echo f >>run'
	is 'a rebuild in three attempts' run 'd e f'
}

# The guard is killed before each of its changes in turn. Each stamp must then get its own output. The old one is built
# again only if the rebuild had succeeded.
test_survives_a_kill_at_each_step() {
	strace -o /dev/null true 2>/dev/null || { not_tried 'kills at each step (strace may not trace)' && return; }
	for ending in 0 3; do
		for call in '/^rename' '/^unlink' '/^f?chmod'; do
			n=0
			while n=$((n + 1)); do
				at="exit $ending, ${call#/^} $n" && mkdir "$at"
				(cd "$at" && paxctl once --stamp 1 table -c 'echo old >table')
				(cd "$at" && strace -f -o trace -e "trace=$call" -e "inject=$call:signal=KILL:when=$n" \
					paxctl once --stamp 2 table -c "echo new >table; exit $ending") 2>err
				if env -C "$at" paxctl --socket none once --stamp 2 table -- false 2>err; then
					[ $ending = 0 ] || fail "$at: failed work counts as done"
					is "$at" "$at/table" new
				else
					status "$at" 0 env -C "$at" paxctl once --stamp 1 table -- false
					is "$at" "$at/table" old
				fi
				grep -q 'killed by SIGKILL' "$at/trace" || break
			done
		done
	done
}

# Never change these names and texts.
test_reads_the_files_of_0_15_0() {
	mkdir tree bare && echo whole >file && echo whole >tree/a && : >tree/.paxshm-done && echo empty >bare/.paxshm-done
	for output in file tree bare; do
		done_for "$output" $output
		needed_for "$output with a stamp" "--stamp 1 $output"
	done
	mkdir half && cd half && echo half >out && : >.paxshm-unfinished-815424042b4bf53c || return
	paxctl once --resume out -c 'echo rest >>out' || fail 'an unfinished attempt cannot be resumed'
	is 'an unfinished attempt' out 'half rest'
}

run_cases
