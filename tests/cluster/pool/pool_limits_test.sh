#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests pools in shared directories and on file systems with quirks, and jobs that hit resource limits. The directories
# have other files, inherited ACLs, mapped owners or symbolic links. All cases run at once; CASE=NAME runs one.
. tests/cluster/pool/pool.sh

# Builds a preloaded library that gives the file system below $ODD the quirk $QUIRK.
${CC:-cc} -shared -fPIC -U_FORTIFY_SOURCE -x c -o "$work/quirks.so" - -ldl <<'END' || exit 1
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#define NEXT(f) ((__typeof__(f) *)dlsym(RTLD_NEXT, #f))
static int has(const char *quirk, const char *path)
{
	return strstr(getenv("QUIRK"), quirk) && !strncmp(path, getenv("ODD"), strlen(getenv("ODD")));
}
int mkdir(const char *path, mode_t mode)
{
	return NEXT(mkdir)(path, mode) ? -1 : has("acl", path) ? NEXT(chmod)(path, 0775) : 0;
}
int mkostemp(char *path, int flags)
{
	int fd = NEXT(mkostemp)(path, flags);

	if (has("acl", path))
		fchmod(fd, 0664);
	return fd;
}
int chmod(const char *path, mode_t mode) { return has("fixed", path) ? 0 : NEXT(chmod)(path, mode); }
int link(const char *from, const char *to)
{
	if (has("quota", to))
		return errno = EDQUOT, -1;
	return has("symlinks", to) ? symlink(from, to) : NEXT(link)(from, to);
}
int fstat(int fd, struct stat *ret)
{
	char name[32], path[4096] = "";
	int rc = syscall(SYS_fstat, fd, ret);

	sprintf(name, "/proc/self/fd/%d", fd);
	if (!rc && readlink(name, path, sizeof(path) - 1) > 0 && has("mapped", path))
		ret->st_uid = 4711;
	return rc;
}
int __fxstat(int version, int fd, struct stat *ret) { return fstat(fd, ret); }
END

export PAXSHM_QUIET=1 PAXSHM_JOB_TIMEOUT=30

# quirk NAME: gives later commands a file system with that quirk, and sets $pool to a new path on it.
quirk() {
	pool=$work/$1/pool
	export LD_PRELOAD="$work/quirks.so" QUIRK="$1" ODD="$work/$1"
}

# keeps_a_value POOL: one job stores a value, and a second job, which takes the voter over, must read it.
keeps_a_value() {
	task n1 "$1" paxctl job --timeout 30 -- paxctl value next 5 || fail "no pool is created in $1"
	[ "$(task n1 "$1" paxctl job --timeout 30 -- paxctl count next)" = 5 ] || fail "the value in $1 is lost"
	[ -z "$(find "$1" "$1"/roster.* -prune -perm /077)" ] || fail "others can read the key: $(ls -la "$1")"
}

# lock_fails STATUS PATTERN POOL [WRAPPER…]: paxctl lock must fail with that status and message.
lock_fails() {
	expected=$1 words=$2 where=$3
	shift 3
	refuses "$expected" "$words" n1 env PAXSHM_POOL="$where" "$@" setsid -w paxctl lock key -- true
}

# job_fails PATTERN [WRAPPER…]: the last line of paxctl job must match. Earlier lines are the agent's log.
job_fails() {
	words=$1
	shift
	said=$(on n1 "$@" paxctl job --timeout 30 ${job_options:-} -- true 2>&1 | tail -n 1)
	echo "$said" | grep -q -- "$words" || fail "$* paxctl job: expected \"$words\", but got: $said"
}

# ---- the directory ----

test_an_empty_directory_becomes_private() {
	for mode in 755 2775; do
		mkdir -m $mode "$work/empty.$mode" && keeps_a_value "$work/empty.$mode"
	done
	[ -g "$work/empty.2775" ] || fail 'the set-group-ID bit is lost'
}

test_a_directory_in_use_stays_as_it_is_and_the_advice_works() {
	mkdir -m 755 "$work/used" && mkdir -m 1777 "$work/public" && : >"$work/used/.notes"
	lock_fails 69 "as in $work/public/pool\$" "$work/public"
	lock_fails 69 "as in $work/used/pool\$" "$work/used"
	refuses 1 "as in $work/used/pool\$" n1 paxctl serve "$work/used" --force
	[ "$(stat -c %a "$work/used") $(ls -A "$work/used")" = '755 .notes' ] || fail "$(ls -la "$work/used")"
	keeps_a_value "$work/used/pool"
}

test_force_leaves_the_files_of_the_user() {
	pool=$work/mixed
	mkdir -m 700 "$pool" && echo mine >"$pool/log.voter" && echo mine >"$pool/log.n1"
	keeps_a_value "$pool"
	data=$(echo "$pool"/data.*)
	echo mine >"$data/journal.1.saved"
	on n1 sh -c 'echo $$ >"$0.pid" && exec paxctl serve "$0" --force' "$pool" 2>"$pool.said" &
	until_true 'the server waits for the old leases' grep -q 'admits no host' "$pool.said"
	kill "$(cat "$pool.pid")" && wait $!
	! grep 'run paxctl serve' "$pool.said" || fail 'the server is advised to run a server'
	[ "$(cat "$data"/* "$pool"/log.* | xargs)" = 'mine mine mine' ] || fail "$(ls -lR "$pool")"
}

test_an_inherited_acl_works() { quirk acl && keeps_a_value "$pool"; }
test_a_mapped_owner_works() { quirk mapped && keeps_a_value "$pool"; }
test_links_that_become_symbolic_work() { quirk symlinks && keeps_a_value "$pool"; }

test_no_key_is_written_where_modes_cannot_change() {
	quirk acl+fixed
	lock_fails 69 'choose a file system that supports Unix permissions' "$pool"
	[ -z "$(ls -A "$pool")" ] || fail "$(ls -la "$pool")"
}

test_root_is_refused_the_pool_of_another_user() {
	keeps_a_value "$work/foreign"
	chown -R 4711 "$work/foreign" 2>/dev/null || { not_tried "another user's pool (there is only one user here)" && return; }
	before=$(ls "$work/foreign")
	lock_fails 69 'belongs to another user (uid 4711)' "$work/foreign"
	refuses 1 'belongs to another user' n1 paxctl serve "$work/foreign" --force
	[ "$(ls "$work/foreign")" = "$before" ] || fail "$(ls -la "$work/foreign")"
}

# ---- limits ----

# Fails for a build with a sanitizer, which reserves terabytes of address space and so cannot run under a limit.
can_limit_memory() {
	prlimit --as=150000000 paxctl --version >/dev/null 2>&1 && return
	not_tried 'limits of memory (this build needs more)'
	return 1
}

# The memory limits are large enough for the shared memory, but not for the agent's private memory.
test_too_little_memory_is_named() {
	can_limit_memory || return 0
	lock_fails 69 'Cannot allocate memory.*ulimit -v' space prlimit --as=175000000
	job_fails 'Cannot allocate memory.*ulimit -d' prlimit --data=40000000
}

# documented UNITS: prints the number that precedes these words under REQUIREMENTS in paxshm-pool(7).
documented() { sed -n '/^\.SH REQUIREMENTS/,/^\.PP/p' "$top/docs/paxshm-pool.7" | tr '\n' ' ' | grep -o "[0-9]* $1" | tr -dc 0-9; }

test_the_documented_limits_suffice() {
	can_limit_memory || return 0
	task n1 enough prlimit --as="$(documented 'MB of address space')000000" --data="$(documented 'MB of data')000000" \
		--fsize="$(documented 'MB, a stack')000000" --nofile="$(documented 'open files. A full')" \
		setsid -w paxctl lock key -- true || fail "paxctl lock exits with $?"
}

test_a_smaller_size_is_advised_as_it_can_be_set() {
	can_limit_memory || return 0
	lock_fails 69 'ulimit -v.*paxctl serve NEW with a lower --locks$' small prlimit --as=60000000
	job_fails 'ulimit -v.*or lower --locks$' prlimit --as=60000000
}

test_threads_start_under_a_large_stack_limit() {
	can_limit_memory || return 0
	set -- prlimit --stack=1000000000 --as=1000000000
	"$@" true 2>/dev/null || { not_tried 'a large stack limit (the hard limit is lower)' && return; }
	on n1 env -u PAXSHM_NO_STARTER "$@" paxctl job --private -- paxctl exec --host n1 -- true </dev/null ||
		fail "paxctl exec exits with $?"
}

# RLIMIT_NPROC does not apply to root, so another user runs copies of the programs.
test_too_few_processes_are_named() {
	on n1 install -D -t /run/bin "$BUILD/paxctl" "$BUILD/paxshmd"
	set -- setpriv --reuid 61234
	"$@" true 2>/dev/null || set --
	lock_fails 71 'limit of processes (ulimit -u' /run/none PATH="/run/bin:$PATH" "$@" prlimit --nproc=1
	job_fails 'limit of processes (ulimit -u' env PATH="/run/bin:$PATH" "$@" prlimit --nproc=1
}

# A start takes several forks, and a rising limit makes each of them fail in turn. A user id of its own keeps other
# processes out of the count.
test_a_call_fails_at_the_limit_of_processes() {
	set -- setpriv --reuid $((100000 + $(od -An -N2 -tu2 /dev/urandom))) env PATH="/run/calls:/usr/bin" PYTHONPATH=/run/calls
	on n1 sh -c 'mkdir /run/calls && cd "$BUILD" && cp -rL paxctl paxshmd python/paxshm /run/calls && chmod -R a+rX /run/calls'
	on n1 "$@" python3 -c 'import paxshm' || { not_tried 'a call at ulimit -u (it needs root and Python)' && return; }
	on n1 unshare -m sh -c 'mount -t tmpfs tmp /tmp && exec "$@"' sh "$@" \
		paxctl job --private --tmpdir /tmp -- timeout "$patience" python3 - <<'END' || fail "the caller exits with $?"
import errno, os, resource, paxshm

def answers(name, **options):
    try:
        return paxshm.Name(name, ["python3", "-c", "import paxshm; paxshm.serve(bytes)"], **options).call(b"x")
    except paxshm.Error as error:
        assert error.errno == errno.EAGAIN and "ulimit -u" in str(error), error

def climb(pid, **options):
    hard = resource.prlimit(pid, resource.RLIMIT_NPROC)[1]
    for limit in range(1, 100):
        resource.prlimit(pid, resource.RLIMIT_NPROC, (limit, hard))
        if answers("%d.%d" % (pid, limit), **options):
            return limit

starter = int(os.popen("paxctl starter --list").read().split()[1])
assert climb(starter) > 1 and climb(0, host=None) > 1
END
}

test_the_limits_of_files_are_named() {
	lock_fails 69 'Too many open files.*ulimit -n' few prlimit --nofile=16
	lock_fails 69 'File too large.*ulimit -f' short prlimit --fsize=0
}

# Jobs join until the voter refuses one. That job runs when the others have ended.
test_a_voter_without_descriptors_says_so() {
	claim scarce
	on n1 prlimit --nofile=26 sh -c 'echo $$ >"$0.pid" && exec paxctl serve scarce' "$work/scarce" >"$work/scarce" 2>&1 &
	until_true 'the server runs' grep -qs serving "$work/scarce"
	for n in $(seq 20); do
		task n1 scarce env -u PAXSHM_QUIET PAXSHM_NO_STARTER=1 paxctl lock "k$n" -- \
			sh -c 'echo "job $1 runs" && until [ -e "$0" ]; do sleep 0.2; done' "$work/scarce.end" "$n" >>"$work/scarce" 2>&1 &
		until_true "the job $n runs or is refused" grep -q "job $n runs\|lacks file" "$work/scarce"
		! grep -q 'lacks file' "$work/scarce" || break
	done
	grep -q 'its voter on n1 lacks file descriptors: raise ulimit -Hn' "$work/scarce" || fail "$(cat "$work/scarce")"
	: >"$work/scarce.end"
	until_true 'the refused job runs' grep -q "job $n runs" "$work/scarce"
	kill "$(cat "$work/scarce.pid")" && wait
}

test_a_full_tmp_is_not_blamed_on_the_home() {
	on n1 sh -c 'mkdir /run/full && mount -t tmpfs -o size=4k full /run/full && echo >/run/full/filler'
	advice='/run/full/.*No space left on device; .* PAXSHM_JOB_TMPDIR or the paxctl option --tmpdir$'
	lock_fails 69 "$advice" tmp PAXSHM_JOB_TMPDIR=/run/full
	job_options='--tmpdir /run/full' job_fails "$advice"
}

test_a_quota_is_named() {
	quirk quota
	lock_fails 69 'Disk quota exceeded; free a few files and megabytes there$' "$pool"
}

# ---- other advice ----

test_a_user_name_of_digits_is_pointed_out() {
	echo '20231234:x:61235:100::/:/bin/sh' >>"$work/n1/etc/passwd"
	on n1 paxctl --space user-20231234 ls 2>&1 | grep -q 'has user-61235$' || fail 'there is no warning'
	! on n1 paxctl --space user-61235 ls 2>&1 | grep warning || fail 'a uid gets a warning'
}

# Neither the owner process nor, with a server, the keeper can start.
test_an_unwritable_dev_null_is_named() {
	create_pool n1 null
	: >"$work/null"
	for voter in none server; do
		[ $voter = none ] || { start_pool n1 null; }
		said=$(task n1 null unshare -m sh -c 'mount --bind "$0" /dev/null && mount -o remount,ro,bind /dev/null &&
			exec timeout 60 paxctl job -- true' "$work/null" 2>&1) && fail 'the job has started'
		echo "$said" | grep -q 'cannot open /dev/null .*Read-only' || fail "with $voter as the voter: $said"
	done
	stop n1.null
}

nodes n1
run_cases
