#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests that a pool's name always means the same pool: a program must not create one in a directory that other nodes
# cannot see, and must reject a mistyped PAXSHM_POOL and variables that contradict each other. The cases include other
# home directories and overlays. CASE=NAME runs one case.
# shellcheck disable=SC2086
. tests/cluster/pool/pool.sh

lock='paxctl lock k -- true'
mount --bind "$work" "$work" # make $work a mount point: jobs create no pool on a container's root mount
mkdir -m 1777 "$work/lustre" && mount --bind "$work/lustre" "$work/lustre" # no pool file can lie above its entries
nodes n1 n2

# Builds a library, preloaded through $shared, that reports every file system as NFS and reads the mounts from /mounts.
# With ONLY_LUSTRE, it only reports paths with /lustre as Lustre.
cat >"$work/nfs.c" <<'END'
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
static long type(const char *path, long real) { return !getenv("ONLY_LUSTRE") ? 0x6969 : strstr(path, "/lustre") ? 0xbd00bd0 : real; }
int statfs(const char *path, long *ret) { return syscall(SYS_statfs, path, ret) ? -1 : (*ret = type(path, *ret), 0); }
int statfs64(const char *path, long *ret) { return statfs(path, ret); }
static int is_replaced(const char *path) { return !strcmp(path, "/proc/self/mountinfo") && !access("/mounts", F_OK); }
FILE *fopen(const char *path, const char *mode) { return fopen64(is_replaced(path) ? "/mounts" : path, mode); }
END
${CC:-cc} -D_GNU_SOURCE -shared -fPIC -o "$work/nfs.so" "$work/nfs.c" || exit 1
shared="LD_PRELOAD=$work/nfs.so ASAN_OPTIONS=verify_asan_link_order=0"

# declines PATTERN VARIABLE=VALUE… COMMAND…: the command must exit with 69. It runs on n1 with an agent of its own.
declines() {
	reason=$1
	shift
	refuses 69 "$reason" n1 setsid -w env "$@"
}

works() { on n1 setsid -w env "$@" >said 2>&1 || fail "$*: $(cat said)"; }

test_a_batch_job_creates_no_pool_that_only_its_node_sees() {
	declines 'only this node has' SLURM_JOB_ID=7 PAXSHM_POOL=/run/pool $lock
	declines 'only this node has' SINGULARITY_CONTAINER=image.sif PAXSHM_POOL="$(on n1 mktemp -d -p /run)" $lock
	on n1 env PAXSHM_POOL=/run/pool paxctl job --hosts n1,n2 --launcher 'nsenter -t $(cat $work/{host}/pid) -m -n -u' \
		-- true 2>&1 | grep -q 'only this node has' || fail 'each node of a job has created a pool'
	on n1 [ ! -e /run/pool ] || fail 'the pool was created'
	works PAXSHM_POOL=/run/pool paxctl job -- true
	works PAXSHM_POOL=/run/pool SLURM_JOB_ID=7 $lock
}

test_a_scheduler_on_one_machine_needs_no_shared_home() {
	set -- SLURM_JOB_ID=7 SLURM_SUBMIT_HOST=n1.lab.example PAXSHM_POOL=workstation
	for other in SLURM_SUBMIT_HOST=n10 SLURM_JOB_NUM_NODES=2 PAXSHM_POOL="$HOME/.paxshm/workstation"; do
		declines 'only this node has' "$@" "$other" $lock
	done
	if awk '$5 == "/" && ($4 != "/" || / - (overlay|squashfs|fuse)/) { found = 1 } END { exit !found }' /proc/self/mountinfo; then
		not_tried 'a pool in the home of a workstation (this may be a container)'
	else
		works "$@" $lock
	fi
}

test_a_job_is_recognised_without_its_variables() {
	cp "$(command -v timeout)" "$work/slurmstepd"
	declines 'only this node has' PAXSHM_POOL=/run/cleared "$work/slurmstepd" 60 $lock
	for group in /system.slice/slurmstepd.scope/job_7/step_0 /slurm/uid_1/job_7 /pbs_jobs.service/jobid/7 \
		/lsf/site/job.7 /htcondor/slot1; do
		echo "0::$group" >"$work/cgroup"
		declines 'only this node has' PAXSHM_POOL=/run/cleared \
			unshare -m sh -c 'mount --bind "$0" /proc/$$/cgroup && exec "$@"' "$work/cgroup" $lock
	done
}

test_the_default_pool_is_in_the_home_of_the_account_unless_home_has_one() {
	mkdir "$work/moved" && (use_home "$work/own")
	works HOME="$work/moved" paxctl value default 1
	works HOME="$work/moved" paxctl job -- paxctl lock /file true
	[ -z "$(ls -A "$work/moved")" ] || fail 'a second pool was created'
	works PAXSHM_POOL=mine paxctl value default
	declines "not the account's home" HOME="$work/moved" PAXSHM_POOL=mine $lock
	works HOME="$work/own" paxctl value own 1
	works HOME="$work/own" PAXSHM_POOL=mine paxctl value own
	refuses 66 'no value' n1 setsid -w paxctl value own
}

test_a_batch_job_with_a_local_home_locks_files_without_a_pool() {
	(use_home "$work/node")
	set -- HOME="$work/node" SLURM_JOB_ID=7
	works "$@" paxctl lock --file "$work/node/file" true
	declines 'no usable home.*only this node has' "$@" $lock
	[ -z "$(ls "$work/node/.paxshm/mine")" ] || fail 'the pool was created'
}

# No hidden file can lie above a file in a public sticky directory.
test_a_local_default_pool_refuses_unmarked_files_of_the_network() {
	(use_home "$work/local")
	works HOME="$work/local" $shared ONLY_LUSTRE=1 paxctl lock "$work/file" true
	declines 'other machines' HOME="$work/local" $shared ONLY_LUSTRE=1 paxctl lock "$work/lustre/new" true
}

test_a_word_means_the_pool_in_the_home_of_the_account() {
	mkdir "$work/task" "$work/memory" && ln -s "$HOME" "$work/link"
	works HOME="$work/link" $shared SLURM_JOB_ID=7 PAXSHM_POOL=word $lock
	works -u HOME PAXSHM_POOL=word paxctl value next 5
	[ "$(task n2 word paxctl value next)" = 5 ] || fail 'a program without HOME was in another pool'
	declines "such as $HOME/.paxshm/word" HOME="$work/task" PAXSHM_POOL=word $lock
	declines "not the account's home" HOME="$work/task" $shared SLURM_JOB_ID=7 PAXSHM_POOL=new $lock
	for pool in new "$work/unbound"; do
		declines 'this container has no' $shared SINGULARITY_CONTAINER=image.sif PAXSHM_POOL="$pool" $lock
	done
	works $shared SINGULARITY_CONTAINER=image.sif PAXSHM_POOL="$(mktemp -d -p "$work")" $lock
	declines 'that home is a tmpfs' HOME="$work/memory" PAXSHM_POOL=new \
		unshare -m sh -c 'mount -t tmpfs home "$HOME" && exec "$@"' sh $lock
	refuses 125 "not the account's home" n1 env HOME="$work/task" PAXSHM_POOL=word paxctl job -- true
	[ -z "$(ls -A "$work/task")" ] || fail 'a refusal has left files'

	works HOME="$work/task" PAXSHM_POOL=temporary $lock
	works HOME="$work/task" $shared SLURM_JOB_ID=7 PAXSHM_POOL="$work/task/.paxshm/word" $lock
	works HOME="$work/task" $shared SLURM_JOB_ID=7 PAXSHM_POOL=word $lock
}

# check_image MOUNT: tests a container image with a pool that last ran on n2. MOUNT mounts an overlay over the image.
check_image() {
	root=$PWD/root
	mkdir -p "$root" "$PWD/image"
	task n2 "$PWD/image/built" paxctl job -- true 2>/dev/null
	contained='mount -t tmpfs upper /mnt && mkdir /mnt/upper /mnt/work &&
		'$1' -o lowerdir=$0/../image,upperdir=/mnt/upper,workdir=/mnt/work "$0" 2>/dev/null && "$@"; set $?; umount -l "$0"; exit $1'
	on n1 unshare -m sh -c "$contained" "$root" true 2>/dev/null || { not_tried "a pool in an image ($1 fails)" && return; }
	set -- unshare -m sh -c "$contained" "$root"
	declines 'only this container has' SLURM_JOB_ID=7 PAXSHM_POOL="$root/new" "$@" $lock
	declines 'was last run on n2' SLURM_JOB_ID=7 PAXSHM_POOL="$root/built" "$@" $lock
	works PAXSHM_POOL="$root/new" "$@" paxctl job -- $lock # outside a batch job it works, as in plain Docker
}

test_an_overlay_is_local() { check_image 'mount -t overlay overlay'; }
test_an_overlay_through_fuse_is_local() { check_image fuse-overlayfs; }

# As under Enroot, the root is a directory of the shared file system, and so is /bound.
test_the_root_of_a_container_is_its_own() {
	root=$PWD/root
	mkdir -p "$root/bound" "$root/old" "$PWD/bound"
	set -- unshare -m sh -ec 'mount --bind "$0" "$0"; cd "$0"; mount --bind ../bound bound
		for part in /bin /sbin /lib* /usr /etc /dev /proc /run "$BUILD" "$HOME" ${OPENSSL_PREFIX:-}; do
			mkdir -p ".$part"; mount --rbind "$part" ".$part"; done
		mkdir -p "./$work"; cp "$work/nfs.so" "./$work"; pivot_root . old; exec env PAXSHM_JOB_TMPDIR=/run "$@"' "$root" $shared
	export BUILD
	declines 'only this container has' SLURM_JOB_ID=7 PAXSHM_POOL=/pool "$@" $lock
	declines 'only this node has' SLURM_JOB_ID=7 SLURM_SUBMIT_HOST=n1 PAXSHM_POOL=inside "$@" LD_PRELOAD= $lock
	works PAXSHM_POOL=/pool "$@" $lock
	grep -q 'warning: other containers do not share' said || fail "no warning: $(cat said)"
	works SLURM_JOB_ID=7 PAXSHM_POOL=/pool "$@" $lock
	works PAXSHM_QUIET=1 PAXSHM_POOL=/quiet "$@" $lock
	[ ! -s said ] || fail "a quiet program says: $(cat said)"
	works SLURM_JOB_ID=7 PAXSHM_POOL=/bound/pool "$@" $lock
	! grep container said || fail 'a warning for a directory that was bound'

	# On Btrfs, only a marker file tells a container's root from a host's.
	set -- "$@" sh -c 'sed "s/ - [^ ]*/ - btrfs/" </proc/self/mountinfo >/mounts && exec "$@"' sh
	for marker in "$root/.dockerenv" /run/.containerenv; do
		on n1 touch "$marker"
		declines 'only this container has' SLURM_JOB_ID=7 PAXSHM_POOL=/btrfs "$@" $lock
		on n1 rm "$marker"
	done
	works SLURM_JOB_ID=7 PAXSHM_POOL=/btrfs "$@" $lock
}

test_a_pod_is_warned_of_a_pool_on_a_local_volume() {
	works KUBERNETES_SERVICE_HOST=10.96.0.1 PAXSHM_POOL=/run/pod $lock
	grep -q 'warning: other containers do not share' said || fail "no warning: $(cat said)"
	for elsewhere in "KUBERNETES_SERVICE_HOST=10.96.0.1 $shared PAXSHM_POOL=/run/claim" PAXSHM_POOL=/run/no-pod; do
		works $elsewhere $lock
		! grep container said || fail "a warning with $elsewhere"
	done
}

test_a_misspelt_name_makes_no_second_pool() {
	works PAXSHM_POOL=spelt $lock
	declines 'carriage return' PAXSHM_POOL="$(printf 'spelt\r')" $lock
	declines 'carriage return' PAXSHM_POOL="$(printf '%s/.paxshm/spelt/\r' "$HOME")" paxctl ls
	for wrong in 'spelt ' ' spelt' '"spelt"' "'spelt'" '“spelt”'; do
		declines 'a blank or a quote' PAXSHM_POOL="$wrong" $lock
	done
	for wrong in 'spelt # for all' '$spelt' 'my${spelt}' '~spelt'; do
		declines 'contains an unexpanded' PAXSHM_POOL="$wrong" $lock
	done
	declines 'but there is spelt' PAXSHM_POOL=Spelt $lock
	refuses 1 'but there is spelt' n1 paxctl serve SPELT
	[ "$(find "$HOME/.paxshm" -maxdepth 1 -iname '*spelt*' | wc -l)" = 1 ] || fail "pools: $(ls "$HOME/.paxshm")"

	job n1 renamed keeps && end_job keeps
	mv "$HOME/.paxshm/renamed" "$HOME/.paxshm/~\$renamed # "
	works PAXSHM_POOL='~$renamed # ' $lock
	works PAXSHM_POOL='run#1~' $lock
}

test_variables_that_contradict_each_other_are_an_error() {
	has_library 'a pool on a host of a site' libconfuse || return 0
	site=/run/paxshm/agent.sock
	on n2 sh -ec 'mkdir /run/paxshm; paxshmd --create-key /run/key >/dev/null
		printf "%s\n" "cluster = site" "locks = 256" "spaces = 2" "priority = normal" "key = \"/run/key\"" \
			"default_space = shared" "space lab { gid = 0 }" "host n2 { id = 1  address = \"127.0.0.1:7411\" }" >/run/conf'
	start n2 paxshmd --config /run/conf --socket $site --state /run/state --bootstrap
	until_true 'the site runs' on n2 paxctl --space lab value owner site
	task n2 beside paxctl value owner pool 2>/dev/null

	for other in PAXSHM_SPACE=lab PAXSHM_CLUSTER=site; do
		for command in "$lock" 'paxctl ls' 'paxctl spaces' 'paxctl run name -- true'; do
			refuses 69 "unset PAXSHM_POOL .* or ${other%=*} " n2 env PAXSHM_POOL=beside $other $command
		done
	done
	for other in PAXSHM_SPACE=lab PAXSHM_CLUSTER=site PAXSHM_SOCKET=$site; do
		task n2 beside env $other paxctl job -- true 2>&1 | grep -q "unset ${other%=*}" || fail "paxctl job takes $other"
		[ "$(task n2 beside env $other paxctl job --join beside -- paxctl value owner)" = pool ] || fail "--join, $other"
	done
	[ "$(task n2 beside paxctl --space lab run name -- paxctl value owner)" = site ] || fail 'the space is not passed on'
	[ "$(task n2 beside paxctl job --private -- env SLURM_JOB_ID=8 paxctl job -- paxctl value owner)" = pool ] ||
		fail "the variables of the submitter's paxctl job count"
	for outer in '' another; do
		task n2 "$outer" paxctl job -- env PAXSHM_POOL=beside $lock 2>&1 | grep -q 'warning: .* not in the pool beside' ||
			fail "the variable is ignored in silence below a job with PAXSHM_POOL=$outer"
	done
	for same in '--private --' '--join another --' '--' "-- env PAXSHM_POOL=$HOME/.paxshm/beside"; do
		[ -z "$(task n2 beside paxctl job $same $lock 2>&1 | messages)" ] || fail "a warning below paxctl job $same"
	done
	! task n2 beside paxctl spaces | grep lab || fail "paxctl spaces lists the site's spaces in a pool"
	refuses 69 'which has no spaces' n2 env PAXSHM_POOL=beside paxctl spaces remove --force lab
	[ "$(on n2 paxctl --space lab value owner)" = site ] || fail "the site's space was removed"
}

test_job_and_serve_obey_the_variables() {
	mkdir "$work/t"
	export PAXSHM_JOB_PORTS=21730-21739 PAXSHM_JOB_INTERFACE=lo PAXSHM_JOB_TMPDIR="$work/t" PAXSHM_QUIET=1
	job n1 by.job obeys
	lists by.job ' 127.0.0.1:2173' || fail "paxctl job: $(roster by.job)"
	grep -q "^$work/t/" "$work/obeys/socket" || fail "the socket is $(cat "$work/obeys/socket")"
	[ ! -s "$work/obeys/log" ] || fail "a quiet job says: $(cat "$work/obeys/log")"
	end_job obeys
	start_pool n1 by.serve --ports 21740
	lists by.serve ' 127.0.0.1:21740' || fail "paxctl serve: $(roster by.serve)"
	[ -n "$(ls "$work/t")" ] || fail 'paxctl serve ignores PAXSHM_JOB_TMPDIR'
	stop n1.by.serve
	PAXSHM_QUIET=No task n1 loud paxctl job -- true 2>&1 | grep -q 'created the pool' || fail 'PAXSHM_QUIET=No silences'
	PAXSHM_JOB_PORTS=many on n1 paxctl job -- true 2>&1 | grep -q 'PAXSHM_JOB_PORTS=many: expected' || fail 'a wrong range'
}

run_cases
