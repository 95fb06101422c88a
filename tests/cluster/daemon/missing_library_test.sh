#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A node that lacks the optional libraries of the build runs jobs. What needs one of them fails, and names it.
# shellcheck disable=SC2317,SC2016
set -u

. tests/common.sh
make_work
PATH=$BUILD:$PATH cases_folder=$work
unset PAXSHMD PAXSHM_SOCKET SLURM_JOB_ID NOTIFY_SOCKET

# The loader gives up on an empty file. A library without functions plays one that is too old.
mkdir "$work/missing" "$work/old"
${CC:-cc} -shared -x c /dev/null -o "$work/nothing.so" || exit 1
for soname in libconfuse.so.2 libjansson.so.4 libsystemd.so.0 liburing.so.2 libibverbs.so.1; do
	: >"$work/missing/$soname"
	cp "$work/nothing.so" "$work/old/$soname"
done

# works COMMAND…
works() { for node in missing old; do status "$node: $*" 0 env LD_LIBRARY_PATH="$work/$node" "$@"; done; }

# is_refused STATUS LIBRARY COMMAND…
is_refused() {
	refusal=$1 library=$2
	shift 2
	has_library 'its absence at run time' "$library" || return 0
	for node in missing old; do
		status "$node: $*" "$refusal" env LD_LIBRARY_PATH="$work/$node" timeout "$patience" "$@"
		grep -q "$library\.so\.[0-9] cannot be opened here: install it" err || fail "$node: $*: $(cat err)"
	done
}

test_a_job_gets_its_locks() {
	works paxctl job -- paxctl lock key -- sh -c 'paxctl ls && paxctl why key && paxctl status'
	works paxctl job --private -- paxctl lock ./file -- true
}

test_paxbench_starts() { works paxbench --list; }

test_json_is_refused() { is_refused 64 jansson paxctl ls --json; }

test_a_configuration_file_is_refused() { is_refused 64 libconfuse paxshmd --config "$top/docs/paxshmd.conf.example"; }

test_a_systemd_service_is_refused() {
	is_refused 64 libsystemd env NOTIFY_SOCKET="$PWD/notify" sh -c 'SYSTEMD_EXEC_PID=$$ exec "$@"' - \
		paxshmd --single --socket "$work/agent.sock"
}

test_a_request_for_io_uring_is_refused() {
	is_refused 3 liburing paxshmd --single --loop io_uring --socket "$work/agent.sock"
}

run_cases
