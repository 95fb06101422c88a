#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# handover.sh WAITER...: run by two ranks on two nodes. Rank 0 holds a file's lock. Rank 1 looks at a file, and waits
# for the lock by `WAITER FILE COMMAND`. Only then does rank 0 change the file and release the lock.
# Prints the waiter, and the changes that it has missed.
# shellcheck disable=SC2016
set -eu

# The columns: name | what exists | the locked path | the path that is read | the change | what is read after it. A
# removed file keeps a second link, because a stale NFS handle would reveal the change to the client.
changes='created||f|f|echo new >f|new
created-with-parents||a/b/f|a/b/f|mkdir -p a/b && echo new >a/b/f|new
created-beside||f.lock|f|echo new >f|new
renamed-to|echo new >g|f|f|mv g f|new
renamed-away|echo old >f|f|f|mv f g|
replaced|echo old >f && ln f kept|f|f|echo new >g && mv g f|new
removed|echo old >f && ln f kept|f|f|rm f|
parent-replaced|mkdir a && echo old >a/f|a/f|a/f|mv a b && mkdir a && echo new >a/f|new'

turn=/run/nodes/job/turn # a FIFO outside NFS

exclusive() { paxctl lock --file "$1" -- sh -c "$2"; }
shared() { paxctl lock --shared --file "$1" -- sh -c "$2"; }
# The control: a process on node1 waits for the lock, so nothing refreshes this node's cache.
elsewhere() { paxctl exec --host node1 -- paxctl lock --file "$PWD/$1" -- true && sh -c "$2"; }

holder() {
	mkdir "$directory" && cd "$directory" && eval "$before"
	paxctl lock --file "$locked" -- sh -ec "
		echo >$turn
		until paxctl why --file $locked | grep '^  waits' | grep -qv '^  waits *nobody'; do sleep 0.05; done
		$change"
}

waiter() {
	local look="if [ -e $path ]; then cat $path; fi" seen
	read -r <$turn
	cd "$directory"
	sh -c "$look" >/dev/null
	seen=$($waiter "$locked" "$look")
	[ "$seen" = "$expected" ] || missed+=" $name"
}

base=$PWD
for waiter; do
	missed=
	while IFS='|' read -r -u 3 name before locked path change expected; do
		directory="$base/$waiter.$name"
		if [ "$SLURM_PROCID" = 0 ]; then holder; else waiter; fi
	done 3<<<"$changes"
	[ "$SLURM_PROCID" = 0 ] || echo "$waiter missed:${missed:- nothing}"
done
