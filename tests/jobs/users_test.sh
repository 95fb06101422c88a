#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests that a file has one lock at any path, for any user and in any pool. Each case has two users with a default pool
# each, and a file system of its own, on which "ada" is the first user's directory and "group" is writable for both.
# shellcheck disable=SC2016,SC2317
set -u
. tests/jobs/expect.sh
. tests/recipes/shown.sh
[ "$(id -u)" = 0 ] || skip 'the locks of several users (not root)'
needs 'the locks of several users' ip setpriv
in_namespaces 'the locks of several users' --mount --net --pid --kill-child --mount-proc

ada=61001 bob=61002 physics=61000
leave_job
ip link set lo up && mount -t tmpfs -o mode=755 work "$work" && cd "$work" || exit 1
umask 022
install -D -t bin "$BUILD/paxctl" "$BUILD/paxshmd" || exit 1
echo "physics:x:$physics:" >group && mount --bind group /etc/group || exit 1
export PATH=$work/bin:$PATH PAXSHM_NO_STARTER=1 PAXSHM_QUIET=1
cases_at_once=1

before_case() {
	here=$PWD
	PAXSHM_JOB_TMPDIR=$(mktemp -d "$work/XXXX") && chmod 1777 "$PAXSHM_JOB_TMPDIR" && export PAXSHM_JOB_TMPDIR
	mkdir data && mount -t tmpfs -o mode=755 data data && cd data || exit 1
	for user in $ada $bob; do (use_home "$here/$user") && chown -R "$user:$user" "$here/$user"; done
	install -d -o $ada -g $ada ada ada/store
	install -d -o $ada -g $physics -m 2770 group
}

as() { HOME=$here/$1 setpriv --reuid "$1" --regid "$1" --groups $physics "${@:2}"; } # as USER COMMAND...
hidden_files() { find . -name '.paxshm*' | sort | xargs; }

test_two_paths_exclude_each_other() {
	mkdir "$here/bound" && mount --bind ada/store "$here/bound" || exit 1
	hold paths as $ada paxctl lock --file ada/store/file
	is_taken 'the other path' as $ada paxctl lock -n --file "$here/bound/file"
	is_taken 'the other path in a job' as $ada paxctl job -- paxctl lock -n --file "$here/bound/file"
	exits 1 as $ada paxctl lock -w 0.2 --file "$here/bound/file" -- true
	prints 'timed out: held by pid'
	exits 0 as $ada paxctl holder --file "$here/bound/file"
	exits 0 as $ada paxctl why --file "$here/bound/file"
	prints 'at another path'
	exits 0 as $ada paxctl lock -n --file "$here/bound/other" -- true
	let_go paths
	exits 0 as $ada paxctl lock -w 60 --file "$here/bound/file" -- true
}

test_a_colleagues_file_is_refused_as_a_plain_key() {
	install -o $ada -g $physics -m 664 /dev/null group/count
	exits 0 as $ada paxctl lock group/count -- true
	exits 64 as $bob paxctl lock group/count -- true
	prints "would not exclude the file's owner; add --file"
	exits 64 as $bob paxctl job -- paxctl lock group/count -- true
	prints "would not exclude the file's owner; add --file"
	exits 0 as $bob paxctl lock ada/store -- true
}

# The job that began while the home was full still excludes one that has found room for the pool.
test_a_full_home_counts_as_no_home() {
	local pools=$here/$ada/.paxshm
	mount -t tmpfs -o size=8m,uid=$ada home "$pools" && as $ada mkdir "$pools/mine" || exit 1
	cat /dev/zero >"$pools/filler" 2>/dev/null
	exits 69 as $ada paxctl lock key -- true
	prints 'No space left'
	hold full-home as $ada paxctl lock --file ada/store/file
	is_taken 'another job' as $ada paxctl job -- paxctl lock -n --file ada/store/file
	hold plain as $ada paxctl job -- paxctl lock ada/store
	exits 1 as $ada paxctl job -- paxctl lock -n ada/store -- true
	prints '^paxctl: ada/store: held'
	exits 0 as $ada paxctl job -- paxctl lock -n ada/other.lock --also ./ada/other.lock -- true
	let_go plain
	rm "$pools/filler"
	exits 0 as $ada setsid -w paxctl lock key -- true
	is_taken 'the pool' as $ada setsid -w paxctl lock -n --file ada/store/file
	let_go full-home
}

# The first user's umask must not keep the second out of the shared lock file.
test_two_users_exclude_each_other() {
	hold users as $ada sh -c 'umask 077 && exec "$@"' sh paxctl lock --file group/file
	is_taken 'a writer' as $bob paxctl lock -n --file group/file
	is_taken 'a reader' as $bob paxctl lock -n --shared --file group/file
	exits 0 as $bob paxctl lock -n --file group/other -- true
	exits 0 as $bob paxctl job --private -- paxctl lock -n --file group/file -- true
	as $bob paxctl lock -w 60 --file group/file -- test -e "$work/hold.users.status" &
	local waiter=$!
	is_taken 'a job' as $bob paxctl job -- paxctl lock -w 0.5 --file group/file
	let_go users
	wait $waiter || fail 'the waiter has not run after the holder'
}

# Only the first user can write above "ada/cache", and neither can above "group".
test_two_users_exclude_each_other_from_a_directory() {
	install -d -o $ada -g $physics -m 2770 ada/cache group/below
	for directory in group ada/cache group/below; do
		hold "${directory##*/}" as $ada paxctl lock --file $directory
		is_taken "$directory" as $bob paxctl lock -n --file $directory
		exits 0 as $bob paxctl lock -n --file $directory/file -- true
		let_go "${directory##*/}"
	done
	exits 0 as $ada paxctl lock --file ada/store -- rmdir ada/store
	exits 0 rmdir group/below
}

test_owner_opens_the_shared_lock_file_to_a_new_colleague() {
	install -o $ada -g $ada -m 600 /dev/null ada/.paxshm-locks
	exits 0 as $ada paxctl lock --file ada/file -- true
	chgrp $physics ada && chmod 2775 ada || exit 1
	exits 69 as $bob paxctl lock -n --file ada/file -- true
	prints "ask its owner, user $ada,.*: chmod a\+rw "
	exits 0 as $ada paxctl lock --file ada/other -- true
	exits 0 as $bob paxctl lock -n --file ada/file -- true
	[ "$(stat -c '%a %g' ada/.paxshm-locks)" = "664 $physics" ] || fail "it is now $(ls -ln ada/.paxshm-locks)"
}

remedy() { sed -n '$s/.*: //p' "$here/data/out"; }

test_nothing_lies_in_a_shared_checkout_and_outsiders_can_copy_it() {
	install -d -o $ada -g $physics -m 2775 ada/checkout ada/checkout/empty
	for path in ada/checkout/file ada/checkout/empty ada/checkout; do
		hold "${path##*/}" as $ada sh -c 'umask 077 && exec "$@"' sh paxctl lock --file $path
		is_taken $path as $bob paxctl lock -n --file $path
		let_go "${path##*/}"
	done
	exits 0 as $bob paxctl lock --file ada/checkout/file -- true
	[ "$(hidden_files)" = ./ada/.paxshm-locks ] || fail "the hidden files are: $(hidden_files)"
	exits 0 setpriv --reuid 61003 --regid 61003 --clear-groups tar cf - ada
}

test_colleague_who_can_write_only_the_file_is_excluded() {
	install -o $ada -g $physics -m 660 /dev/null ada/store/file
	hold owner as $ada paxctl lock --file ada/store/file
	is_taken 'the colleague' as $bob paxctl lock -n --file ada/store/file
	let_go owner
	hold colleague as $bob paxctl lock --file ada/store/file
	is_taken 'the owner' as $ada paxctl lock -n --file ada/store/file
	let_go colleague
}

test_reader_of_a_lone_users_file_is_refused_and_then_excluded() {
	install -o $ada -m 644 /dev/null ada/store/file
	exits 0 as $ada paxctl lock --file ada/store/file -- true
	exits 69 as $bob paxctl lock -n --shared --file ada/store/file -- true
	prints "user $ada exclude no other user.* --private"
	exits 0 as $ada sh -c "$(remedy)"
	hold reader as $bob paxctl lock --shared --file ada/store/file
	is_taken 'the owner' as $ada paxctl lock -n --file ada/store/file
	let_go reader
	hold writer as $ada paxctl lock --file ada/store/file
	is_taken 'the reader' as $bob paxctl lock -n --shared --file ada/store/file
	let_go writer
}

# The second user can only read the upper file, and so creates one of his own.
test_guest_who_cannot_write_the_shared_lock_file_is_excluded() {
	install -d -o $ada -g $physics -m 2775 ada/exchange
	install -o 0 -m 644 /dev/null ada/.paxshm-locks
	install -o $bob -m 644 /dev/null ada/exchange/file
	hold earlier as $ada paxctl lock --shared --file ada/exchange/file
	is_taken 'the writer' as $bob paxctl lock -n --file ada/exchange/file
	let_go earlier
	hold guest as $bob paxctl lock --file ada/exchange/file
	is_taken 'the reader' as $ada paxctl lock -n --shared --file ada/exchange/file
	let_go guest
}

test_container_in_a_colleagues_directory_is_refused_and_then_excluded() {
	install -d -o $ada -g $physics -m 2770 group/cache
	mkdir "$here/bound" && mount --bind group/cache "$here/bound" || exit 1
	exits 0 as $ada paxctl lock --file group/cache/file -- true
	exits 69 as $bob paxctl lock -n --file "$here/bound/file" -- true
	exits 0 as $bob sh -c "$(remedy)"
	exits 0 as $bob paxctl lock -n --file "$here/bound/file" -- true
	hold outside as $ada paxctl lock --file group/cache/file
	is_taken 'the container' as $bob paxctl lock -n --file "$here/bound/file"
	let_go outside
}

# Binds the first user's shared directory, whose shared lock file lies above it.
bind_shared_directory() {
	install -d -o $ada -g $physics -m 2775 ada/shared
	mkdir "$here/bound" && mount --bind ada/shared "$here/bound" || exit 1
	exits 0 as $ada paxctl lock --file ada/shared/file -- true
}

# container_is_refused USER PATH: the path begins below the bound directory.
container_is_refused() {
	exits 69 as "$1" paxctl lock -n --file "$here/bound$2" -- true
	prints 'container sees only a part'
}

test_owners_container_is_refused_only_at_a_colleagues_file() {
	bind_shared_directory
	as $bob sh -c 'umask 002; touch ada/shared/file; mkdir ada/shared/bob'
	container_is_refused $ada /file
	container_is_refused $ada /bob/absent
	exits 0 as $ada paxctl lock -n --file "$here/bound/absent" -- true
}

test_container_is_refused_in_a_colleagues_bound_directory_at_any_path() {
	bind_shared_directory
	as $bob sh -c 'umask 002; mkdir ada/shared/bob ada/shared/served; touch ada/shared/served/.paxshm-locks'
	container_is_refused $bob ''
	container_is_refused $bob /bob/file
	exits 0 as $bob paxctl lock -n --file "$here/bound/served/file" -- true
	container_is_refused $bob /file
}

test_container_in_its_users_shared_part_of_a_colleagues_directory_has_a_remedy() {
	install -d -o $ada -g $physics -m 2755 ada/project
	install -d -o $bob -g $physics -m 2775 ada/project/shared
	install -d -o $bob -g $physics -m 2755 ada/project/alone
	mkdir "$here/bound" && mount --bind ada/project "$here/bound" || exit 1
	exits 0 as $ada paxctl lock --file ada/project/shared/file -- true
	exits 0 as $bob paxctl lock -n --file "$here/bound/alone/file" -- true
	container_is_refused $bob /shared/file
	exits 0 as $bob sh -c "$(remedy)"
	hold leader as $ada paxctl lock --file ada/project/shared/file
	is_taken 'the container' as $bob paxctl lock -n --file "$here/bound/shared/file"
	let_go leader
}

test_remedy_of_a_container_lets_a_writer_outside_exclude_it() {
	bind_shared_directory
	container_is_refused $bob /file
	exits 0 as $bob sh -c "umask 077; $(remedy)"
	hold outside-writer as $ada paxctl lock --file ada/shared/file
	is_taken 'a reader in the container' as $bob paxctl lock -n --shared --file "$here/bound/file"
	let_go outside-writer
}

test_only_the_owner_locks_a_directory_at_a_full_quota() {
	mkdir full && mount -t tmpfs -o nr_inodes=3,mode=2775,gid=$physics full full || exit 1
	install -d -o $ada -g $physics -m 2775 full/cache && touch full/cache/old || exit 1
	exits 69 as $bob paxctl lock --file full/cache -- true
	prints 'no room for a hidden file'
	hold cleaner as $ada paxctl lock --file full/cache
	mount -o remount,nr_inodes=10 full || exit 1
	is_taken 'the colleague who has room' as $bob paxctl lock -n --file full/cache
	let_go cleaner
	exits 0 as $bob paxctl lock -w 60 --file full/cache -- true
}

test_owner_who_binds_a_shared_directory_read_only_is_refused() {
	install -d -o $ada -g $physics -m 2775 ada/shared
	mkdir "$here/bound" && mount --bind ada/shared "$here/bound" && mount -o remount,bind,ro "$here/bound" || exit 1
	exits 0 as $ada paxctl lock --file ada/shared/file -- true
	exits 69 as $ada paxctl lock -n --shared --file "$here/bound/file" -- true
	prints 'container sees only a part'
	exits 0 as $ada touch ada/shared/.paxshm-locks
	exits 0 as $ada paxctl lock -n --shared --file "$here/bound/file" -- true
}

# The writer waits for the first reader, who could be waiting for the second.
test_readers_of_several_files_pass_a_waiting_colleague() {
	hold long-reader as $ada paxctl lock --shared --file group/file
	as $bob paxctl lock -w 60 --file group/file -- true &
	local writer=$!
	await grep -q "WRITE.*:$(stat -c %i group/.paxshm-locks) " /proc/locks
	exits 0 as $ada paxctl lock -w 60 --shared --file group/file --also group/other -- true
	let_go long-reader
	wait $writer || fail 'the writer has not had its turn'
}

test_two_users_exclude_each_other_in_a_public_directory() {
	install -d -m 1777 public
	hold public as $ada paxctl lock --file public/job.lock
	is_taken 'the second user' as $bob paxctl lock -n --file public/job.lock
	let_go public
	hold itself as $ada paxctl lock --file public
	is_taken 'the directory itself' as $bob paxctl lock -n --file public
	let_go itself
}

test_jobs_without_a_home_exclude_each_other_on_an_overlay() {
	mkdir lower upper spare image
	if ! mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=spare overlay image 2>/dev/null; then
		not_tried 'a lock on an overlay (no overlayfs)'
		return 0
	fi
	install -d -o $ada -g $ada image/app && chmod -R a-w "$here/$ada" && export PAXSHM_JOB_INTERFACE=lo
	hold overlay as $ada paxctl job -- paxctl lock --file image/app/file
	is_taken 'another job' as $ada paxctl job -- paxctl lock -n --file image/app/file
	let_go overlay
}

test_a_strangers_file_does_not_slow_a_private_path() {
	install -d -o $ada -m 700 group/private
	install -o $bob -m 666 /dev/null group/.paxshm-locks.$ada
	exits 0 as $ada paxctl lock --file group/private/file -- true
	[ ! -s group/.paxshm-locks.$ada ] || fail "the holder has used the stranger's file"
}

test_root_and_the_owner_exclude_each_other_in_a_private_directory() {
	chmod 700 ada/store
	use_home "$here/0"
	exits 0 paxctl lock --file ada/store/file -- true
	hold private as $ada paxctl lock --file ada/store/file
	is_taken root paxctl lock -n --file ada/store/file
	let_go private
}

waits_for_once() { as $ada paxctl why --file ada/out | grep 'waits' | grep -qv nobody; }

test_once_puts_no_shared_lock_file_into_its_output() {
	exits 1 as $ada paxctl once ada/out -- sh -c "install -d -g $physics -m 2770 ada/out && false"
	hold again as $ada paxctl once --resume ada/out
	as $ada paxctl once -w 60 ada/out -- false &
	local waiter=$!
	await waits_for_once
	let_go again
	wait $waiter || fail 'the waiter has not found the work done'
	[ "$(ls -A ada/out)" = .paxshm-done ] || fail "the output has: $(ls -A ada/out)"
}

test_readers_of_two_users_exclude_only_writers() {
	hold first-reader as $ada paxctl lock --shared --file group/file
	is_taken "the second user's writer" as $bob paxctl lock -n --file group/file
	hold second-reader as $bob paxctl lock -w 60 --shared --file group/file
	let_go first-reader
	is_taken "the first user's writer" as $ada paxctl lock -n --file group/file
	let_go second-reader
	exits 0 as $ada paxctl lock -w 60 --file group/file -- true
}

test_one_user_gets_all_permits_and_the_other_none() {
	hold permits as $ada paxctl lock -w 60 -j 9 --take 8 --file group/file
	exits 0 as $ada paxctl lock -n -j 9 --file group/file -- true
	is_taken "the second user's permit" as $bob paxctl lock -n -j 9 --file group/file
	let_go permits
}

# The second user has no pool at first.
test_paxctl_names_a_holder_of_another_pool() {
	local said="file: (timed out: )?held in another pool, by user $ada\$"
	hold named as $ada paxctl lock --shared --file group/file
	exits 0 as $bob paxctl holder --file group/file && prints "$said"
	for option in -n -w0.2; do exits 1 as $bob paxctl lock $option --file group/file -- true && prints "$said"; done
	for command in holder why; do
		exits 0 as $bob paxctl $command --file group/file && prints "$said"
		exits 0 as $ada paxctl $command --file group/file
		! grep 'another pool' out || fail 'a pool takes itself for another'
	done
	let_go named
	exits 1 as $bob paxctl holder --file group/file
}

# The first user's failure must not keep the second from finishing the list, or from removing all of it.
test_a_colleague_finishes_a_list() {
	printf '%s\n' good bad >list
	exits 1 as $ada paxctl each list 'group/{}' -- test good = {}
	exits 1 as $bob paxctl each list 'group/{}'
	prints '1 done, 0 running, 1 failed'
	exits 0 as $bob paxctl job -- paxctl each -P 2 list 'group/{}' -- true
	exits 0 as $bob rm -r group/.paxshm-each.$ada
}

test_jobs_without_a_home_share_a_list() {
	seq 20 >list && chmod -R a-w "$here/$ada" && export PAXSHM_JOB_INTERFACE=lo
	for job in 1 2; do
		SLURM_JOB_ID=$job as $ada paxctl each list 'ada/out/{}' -c 'echo {} >>ada/runs' &
		jobs[job]=$!
	done
	wait "${jobs[1]}" && wait "${jobs[2]}" || fail 'a job without a home has failed'
	sort -n ada/runs | cmp -s - list || fail "the work ran for $(xargs <ada/runs)"
}

test_jobs_without_a_home_lock_files() {
	chmod -R a-w "$here/$ada" && export PAXSHM_JOB_INTERFACE=lo
	hold homeless as $ada paxctl job -- paxctl lock --file ada/store/file
	is_taken 'another job' as $ada paxctl job -- paxctl lock -n --file ada/store/file
	is_taken 'a bare command' as $ada paxctl lock -n --file ada/store/file
	exits 0 as $ada paxctl holder --file ada/store/file
	let_go homeless
	exits 0 as $ada paxctl once ada/store/file -- touch ada/store/file
	exits 69 as $ada paxctl lock --file ada/store/file -- paxctl lock plain -- true
	prints 'no usable home.* paxctl job .*PAXSHM_POOL'
	exits 69 as $ada paxctl job -- paxctl lock /no/file -- true
	exits 69 as $ada paxctl job -- paxctl lock --file unwritable -- true
	prints 'PAXSHM_POOL.* --private'
}

test_second_pool_is_refused_with_a_remedy() {
	local other=(as "$ada" env PAXSHM_POOL=other paxctl lock -n --file ada/store/file) remedy
	hold unaware as $ada paxctl lock --file ada/store/file
	exits 69 "${other[@]}" -- true
	remedy=$(sed -n '$s/.*: //p' out)
	let_go unaware
	exits 0 as $ada sh -c "$remedy"

	hold aware as $ada paxctl lock --file ada/store/file
	is_taken 'the second pool' "${other[@]}"
	let_go aware
	hold other "${other[@]}"
	is_taken 'the first pool' as $ada paxctl lock -n --file ada/store/file
	let_go other
}

test_second_pool_that_cannot_write_is_refused_with_a_remedy() {
	local reader=(paxctl lock -n --shared --file) remedy
	exits 0 as $ada paxctl lock --file ada/file -- true
	mkdir bound && mount --bind ada bound && mount -o remount,bind,ro bound && chmod a-w ada || exit 1
	for file in bound/file ada/file; do
		exits 69 as $ada env PAXSHM_POOL=other "${reader[@]}" $file -- true
		remedy=$(sed -n '$s/.*: //p' out)
		exits 0 as $ada env PAXSHM_POOL=other sh -c "$remedy ${reader[*]} $file -- true"
		exits 0 as $ada env PAXSHM_POOL="$here/$ada/.paxshm/mine" "${reader[@]}" $file -- true
	done
}

# The group's directory is the control, which shows that /proc/locks would list such a lock.
test_lone_user_takes_no_kernel_lock() {
	local device
	device=$(mountpoint -d . | awk -F : '{ printf " %02x:%02x:", $1, $2 }')
	exits 0 as $ada paxctl job --private -- paxctl lock --file ada/store/file -- paxctl lock --file group/file -- true
	[ -z "$(hidden_files)" ] || fail "a private job has left $(hidden_files)"
	exits 1 as $ada paxctl lock --file ada/store/file -- grep "$device" /proc/locks
	prints_only ''
	[ "$(hidden_files)" = ./ada/.paxshm-pool ] || fail "the hidden files are: $(hidden_files)"
	exits 0 as $ada paxctl lock --file group/file -- grep "$device" /proc/locks
	[ "$(hidden_files)" = './ada/.paxshm-pool ./group/.paxshm-locks' ] || fail "the hidden files are: $(hidden_files)"
}

# The holder's pool keeps the lock for a lease, which does not delay another user.
test_killed_holder_frees_the_file_for_another_user() {
	hold killed as $ada env JOB=killed paxctl lock --file group/file
	is_taken 'before the kill' as $bob paxctl lock -n --file group/file
	kill_job killed
	exits 0 as $bob paxctl lock -n --file group/file -- sh -c 'echo "died: ${PAXSHM_OWNER_DIED:-}"'
	prints_only 'died: '
} 2>/dev/null

# build USER [STAMP]
build() { exits 0 as "$1" paxctl once ${2:+--stamp "$2"} table -c "umask 022; echo $* >table"; }

test_two_users_share_the_stamps_of_once() {
	cd group && chmod g-s . && umask 077 || exit 1
	build $ada 1
	[ "$(stat -c '%a %g' .paxshm-once)" = "770 $physics" ] || fail "the store differs from its parent: $(ls -lA)"
	exits 0 as $bob paxctl once --stamp 1 table -- false
	exits 0 as $bob tar cf "$here/$bob/archive" .paxshm-once

	chmod g-w .paxshm-once # as if the directory had been opened to the group later
	build $bob 2
	exits 0 as $ada paxctl once --stamp 2 table -- false
	rm table
	build $bob
	build $ada 1
	[ "$(cat table)" = "$ada 1" ] || fail 'a stamp that the colleague cannot erase counts for the next output'
}

# A directory that only its owner can write cannot be moved into the store.
test_a_colleagues_directory_is_rebuilt_or_taken_over() {
	cd group || exit 1
	exits 0 as $ada paxctl once --stamp 1 tree -c 'mkdir tree; echo old >tree/a'
	exits 3 as $bob paxctl once --stamp 2 tree -c 'mkdir tree; exit 3'
	exits 0 as $ada paxctl once --stamp 1 tree -- false
	exits 0 as $bob paxctl once --stamp 2 tree -- mkdir tree
	exits 3 as $ada paxctl once half -c 'mkdir half; echo 1 >half/a; exit 3'
	exits 0 as $bob paxctl once half -- mkdir half
	[ -z "$(find tree half -name a)" ] || fail "an earlier file counts as new: $(ls -AR)"
}

test_group_fills_its_cache_once() {
	local first second
	cd ada || exit 1
	for sample in 'create the cache' group.sh; do page=docs/howto.md recipe "$sample"; done
	program build <<-'END'
		id -u >>cache/builders
		echo half >"$1"
		until [ -e go ]; do sleep 0.05; done
		echo whole >"$1"
	END
	program analyse <<<'cat "$1"'
	exits 0 as $ada sh -e 'create the cache'
	as $ada ./group.sh >first 2>&1 &
	first=$!
	await test -s cache/index
	as $bob ./group.sh >second 2>&1 &
	second=$!
	exits 1 as $bob paxctl once -w 0.5 --clean cache/index -- ./build cache/index
	touch go
	wait $first && wait $second && [ "$(cat cache/builders first second | xargs)" = "$ada whole whole" ] ||
		fail "not one build for both: $(cat cache/builders first second)"

	exits 0 as $bob sh -c 'rm cache/index && ./group.sh'
	[ "$(xargs <cache/builders)" = "$ada $bob" ] || fail "the second user has not rebuilt it: $(cat out)"
}

run_cases
