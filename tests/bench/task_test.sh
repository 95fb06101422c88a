#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Tests the cases of paxbench that time batch jobs with nothing set. No test checks a speed.
set -u

. tests/common.sh
PATH=$BUILD:$PATH
make_work
cd "$work" || exit 1
unshare --user --map-root-user --pid --fork --mount-proc true 2>/dev/null || skip 'paxbench task (no user namespaces)'
command -v flock >/dev/null || skip 'paxbench task (no flock)'

test_each_case_has_ratios_to_flock() {
	status 'the cases' 0 paxbench task loop array --seconds 0.02 --json
	for name in task loop array; do
		for metric in 'CPU time' elapsed; do
			grep -q "\"bench\":\"$name\",\"metric\":\"$metric\".*\"limit_name\":\"flock\".*\"ratio\":[0-9]" out ||
				fail "$name has no ratio for $metric"
		done
	done
	if grep -q 'Linux 5.0' err; then
		not_tried 'slow syncs, which need Linux 5.0'
	else
		grep -q '"bench":"task","metric":"slow syncs: syncs","unit":"calls","p50":[1-9]' out || fail 'no sync was delayed'
	fi
	[ -z "$(ls -A "$HOME/.paxshm/mine")" ] || fail 'the jobs have used the real home'
}

test_a_failing_paxctl_is_an_error() {
	status 'a paxctl that fails' 1 env PAXSHM_PAXCTL=false paxbench task --seconds 0.02
}

run_cases
