#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests that git, rsync, micromamba, SQLite and HDF5 work under the lock of a file, and that the locks leave nothing in
# their data. Each case runs for a lone user and for two members of a group, who all use their default pools.
#
# The data lies on a tmpfs. Under `make nfs INSIDE=tests/jobs/real_tools_long.sh`, the data and the homes lie on NFS,
# and the two holders run on different nodes.
# shellcheck disable=SC2016,SC2317
set -u
. tests/jobs/expect.sh
[ "$(id -u)" = 0 ] || skip 'real tools under a lock (not root)'
needs 'real tools under a lock' ip setpriv git rsync micromamba sqlite3 bzip2
python=/usr/bin/python3
$python -c 'import importlib.util, sys; sys.exit(not importlib.util.find_spec("h5py"))' ||
	skip 'real tools under a lock (no h5py: scripts/deps nfs)'

if [ -n "${NODES_HOME:-}" ]; then
	TMPDIR=/run/nodes make_work
	patience=300
	cases_folder=$(mktemp -d -p "$NODES_HOME") || exit 1
	on() { /run/nodes/bin/on-node "$@"; }
else
	in_namespaces 'real tools under a lock' --mount --net --pid --kill-child --mount-proc
	cases_folder=$work/cases
	ip link set lo up && mkdir "$cases_folder" && mount -t tmpfs cases "$cases_folder" || exit 1
	install -d -m 1777 "$work/tmp" || exit 1
	on() { PAXSHM_JOB_TMPDIR=$work/tmp "${@:2}"; }
fi

ada=61001 bob=61002 outsider=61003 physics=61000
leave_job
umask 022
chmod 755 "$work" "$cases_folder"
install -D -t "$work/bin" "$BUILD/paxctl" "$BUILD/paxshmd" "$(command -v micromamba)" tests/jobs/add_rows.py &&
	cp -RL "$BUILD/python/paxshm" "$work/bin" && chmod -R a+rX "$work/bin" || exit 1
unset "${!GIT_@}" "${!XDG_@}" "${!CONDA_@}" "${!MAMBA_@}" HDF5_USE_FILE_LOCKING
export PATH=$work/bin:/usr/bin:/usr/sbin:/bin:/sbin PYTHONPATH=$work/bin PAXSHM_QUIET=1
export GIT_CONFIG_GLOBAL=$work/gitconfig
printf '%s\n' '[user]' 'name = user' 'email = user@example.org' '[safe]' 'directory = *' >"$GIT_CONFIG_GLOBAL"

for user in $ada $bob $outsider; do
	(use_home "$cases_folder/$user") && chown -R "$user:$user" "$cases_folder/$user" || exit 1
done

# ---- the users ----

as() { # as USER NODE COMMAND...
	local groups=$physics
	[ "$1" != $outsider ] || groups=$outsider
	HOME=$cases_folder/$1 on "$2" setpriv --reuid "$1" --regid "$1" --groups "$groups" "${@:3}"
}

first() { as $ada 1 "$@"; }
second() { as "$second_user" 2 "$@"; }

# in_layout SECOND-USER UMASK HIDDEN-FILE FUNCTION: runs the function, whose data lies in the directory $tree. The locks
# must leave only the hidden file, at the top of that tree. A hosting member's pool may also name itself there.
in_layout() {
	second_user=$1
	umask "$2"
	"$4"
	umask 022
	local hidden
	hidden=$(find "$tree" -name '.paxshm*' ! -path hosted/.paxshm-pool)
	[ "$hidden" = "$tree/$3" ] || fail "the hidden files are: $hidden"
}

alone_and_in_a_group() { # alone_and_in_a_group FUNCTION
	chmod 755 .
	tree=alone
	install -d -o $ada -g $ada $tree
	in_layout $ada 022 .paxshm-pool "$1"
	tree=group
	install -d -g $physics -m 2775 $tree
	in_layout $bob 002 .paxshm-locks "$1"
	tree=hosted # The group can write the data, but only one member can write the directory above it.
	install -d -o $ada -g $physics -m 2755 $tree
	in_layout $bob 002 .paxshm-locks "$1"
}

# take_turns FILE BEGINNING END NEXT: the first holder runs the script BEGINNING under the lock, which must then still
# keep the second one out. That one asks for the lock to run NEXT, and the first one runs END.
take_turns() {
	local first_pid second_pid
	coproc first paxctl lock --file "$1" -- sh -ec "{ $2; } >&2; echo; read -r _; { $3; } >&2" 2>first.out
	first_pid=$COPROC_PID
	if ! read -r -t $patience -u "${COPROC[0]:-0}"; then
		fail "$tree: $2: $(cat first.out)"
		return
	fi
	is_taken "$tree: after $2" second paxctl lock -n --file "$1"
	second paxctl lock -w $patience --file "$1" -- sh -ec "$4" >second.out 2>&1 &
	second_pid=$!
	echo >&"${COPROC[1]}"
	wait "$first_pid" || fail "$tree: $3: $(cat first.out)"
	wait $second_pid || fail "$tree: $4: $(cat second.out)"
}

has_entries() { # has_entries DIRECTORY NAMES
	local found
	found=$(find "$1" -mindepth 1 -maxdepth 1 -printf '%f\n' | LC_ALL=C sort | xargs)
	[ "$found" = "$2" ] || fail "$1 has: $found"
}

# ---- git ----

clone_and_commit() {
	local enter="cd $tree/checkout" commit='git add -A; git commit -qm turn'
	exits 0 first mkdir $tree/checkout
	exits 0 first paxctl lock --file $tree/checkout -- git clone -q --no-hardlinks --template= origin $tree/checkout
	take_turns $tree/checkout/count \
		"$enter; n=\$(cat count); echo result >result; $commit; echo junk >junk; git clean -qfdx" \
		"echo \$((n + 1)) >count; $commit" \
		"$enter; git reset -q --hard; n=\$(cat count); echo \$((n + 1)) >count; $commit"
	has_entries $tree/checkout '.git count result'
	exits 0 first sh -ec "$enter; git fsck --no-progress; git status --porcelain --ignored
		git ls-files; git rev-list --count HEAD; git show HEAD:count"
	prints_only "$(printf '%s\n' count result 4 2)"
}

test_git() {
	git init -q --template= -b main origin && echo 0 >origin/count || exit 1
	git -C origin add count && git -C origin commit -qm start || exit 1
	alone_and_in_a_group clone_and_commit
}

# ---- rsync, cp and tar ----

# The outsider copies the whole tree, with its hidden file, while the second holder has the lock.
mirror_and_copy() {
	local copies=$cases_folder/$outsider/$tree mirror='rsync --recursive --checksum --delete --chmod=g+w'
	exits 0 first sh -ec "mkdir $tree/mirror; echo stale >$tree/mirror/stale"
	take_turns $tree/mirror "$mirror old/ $tree/mirror" "diff -r old $tree/mirror" "$mirror new/ $tree/mirror"
	exits 0 diff -r new $tree/mirror

	hold mirror second paxctl lock --file $tree/mirror
	exits 0 as $outsider 3 sh -ec 'mkdir "$1" "$1/tar"; cp -r "$0" "$1/cp"; rsync -a "$0/" "$1/rsync"
		tar -C "$0" -cf "$1/archive" .; tar -C "$1/tar" -xf "$1/archive"' $tree "$copies"
	let_go mirror || fail "$tree: the holder has failed"
	for tool in cp rsync tar; do exits 0 diff -r new "$copies/$tool/mirror"; done
}

test_rsync_cp_and_tar() {
	mkdir -p old/part new/part
	for file in {old,new}/part/changed old/removed new/added; do echo "$file" >"$file"; done
	alone_and_in_a_group mirror_and_copy
}

# ---- micromamba ----

make_package() { # make_package NAME: creates a conda package that installs the file share/NAME
	mkdir -p "$1"/{info,share}
	echo "$1" >"$1/share/$1"
	echo "share/$1" >"$1/info/files"
	printf '{"name": "%s", "version": "1", "build": "0", "build_number": 0}\n' "$1" >"$1/info/index.json"
	tar -C "$1" -cjf "$1-1-0.tar.bz2" info share
}

create_and_extend_environment() {
	local options="--quiet --yes --offline --no-rc --always-copy --prefix $PWD/$tree/prefix"
	exits 0 first mkdir $tree/prefix
	take_turns $tree/prefix "micromamba create $options $PWD/one-1-0.tar.bz2" true \
		"micromamba install $options $PWD/two-1-0.tar.bz2"
	has_entries $tree/prefix 'conda-meta share'
	has_entries $tree/prefix/conda-meta 'history one-1-0.json two-1-0.json'
	exits 0 cat $tree/prefix/share/{one,two}
	prints_only "$(printf '%s\n' one two)"
}

test_micromamba() {
	make_package one && make_package two || exit 1
	alone_and_in_a_group create_and_extend_environment
}

# ---- SQLite and HDF5, with their own locks ----

rows=$(printf '%s\n' 0 1 2 3 4 5)

add_rows() { # add_rows FORMAT FILE: each program prints the rows that it has seen last
	local other
	second timeout $patience $python "$work/bin/add_rows.py" "$@" 1 >second.out 2>&1 &
	other=$!
	exits 0 first timeout $patience $python "$work/bin/add_rows.py" "$@" 0
	wait $other || fail "$tree: the second writer has failed: $(cat second.out)"
	prints_only "$rows"
	[ "$(cat second.out)" = "$rows" ] || fail "$tree: the second writer has seen: $(cat second.out)"
	has_entries "${2%/*}" "${2##*/}"
}

# SQLite ignores a umask that is wider than 022, so the shell creates the file.
fill_database() {
	local file=$tree/results/rows.db
	exits 0 first sh -ec "mkdir $tree/results; : >$file"
	take_turns "$file" "sqlite3 $file 'CREATE TABLE rows (number)'" "sqlite3 $file 'INSERT INTO rows VALUES (0)'" \
		"sqlite3 $file 'INSERT INTO rows SELECT count(*) FROM rows'"
	add_rows sqlite "$file"
	exits 0 sqlite3 "$file" 'PRAGMA integrity_check' 'SELECT number FROM rows'
	prints_only "ok"$'\n'"$rows"
}

# The owner locks first. A colleague who cannot write the top would otherwise leave a hidden file beside the data.
fill_hdf5_file() {
	exits 0 first mkdir $tree/results
	exits 0 first paxctl lock --file $tree/results/rows.h5 -- true
	add_rows hdf5 $tree/results/rows.h5
}

test_sqlite() { alone_and_in_a_group fill_database; }
test_hdf5() { alone_and_in_a_group fill_hdf5_file; }

run_cases
