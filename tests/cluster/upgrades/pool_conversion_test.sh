#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests the conversion of a pool of release 0.3.0. All cases run at once; CASE=NAME runs one.
old_release=0.3.0
. tests/cluster/rigs/old_release.sh
. tests/cluster/pool/pool.sh

test_a_pool_is_converted_when_its_servers_have_ended() {
	of_old start_pool h1 kept --lease 4
	last=$(of_old on n1 paxctl job --join kept -- paxctl lock k -- printenv PAXSHM_TOKEN)
	refuses 125 'created by release 0.3.0, and its server on h1 may still run' n2 paxctl job --join kept -- true
	stop h1.kept
	start_pool h2 kept
	job n2 kept of_new
	rises of_new 1
	has_voter_on kept h2 && lists kept '^lease 4$' || fail "the roster: $(roster kept)"
	end_job of_new
	stop h2.kept
}

test_a_job_converts_a_pool_whose_server_was_killed_on_its_node() {
	of_old start_pool h2 killed --lease 1
	last=$(of_old on n1 paxctl job --join killed -- paxctl lock k -- printenv PAXSHM_TOKEN)
	signal h2.killed KILL
	ends h2.killed 137
	refuses 125 'on h2 may still run' n1 paxctl job --join killed -- true
	refuses 69 'paxctl serve killed converts it' h2 env PAXSHM_POOL=killed paxctl ls
	mv "$HOME"/.paxshm/killed/state.* "$work/"
	refuses 125 'keeps the fencing tokens increasing' h2 paxctl job --join killed -- true
	mv "$work"/state.* "$HOME/.paxshm/killed/"
	job h2 killed converts
	rises converts 1
	lists killed '^lease 30$' || fail "the roster: $(roster killed)"
	end_job converts
	serve h2 killed --lease 1
	await_log h2.killed 'lease of 30 s, so --lease is ignored'
	stop h2.killed
}

nodes h1=1 h2=2 n1 n2
run_cases
