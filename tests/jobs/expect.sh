# SPDX-License-Identifier: Apache-2.0
#
# Read by the tests of paxctl job: what is expected of a command, and how cases are run.
# shellcheck shell=bash

bad=0
unset PAXSHM_NO_STARTER # of tests/run

fail() {
	echo "FAILED: ${case:-}: $*"
	bad=1
}

# status EXPECTED COMMAND...: the exit status of a command, whose output is then in the file "out".
status() {
	local expected=$1 rc
	shift
	"$@" >out 2>&1
	rc=$?
	[ $rc = "$expected" ] || fail "exit $rc, not $expected: $*: $(cat out)"
}

says() { # says PATTERN
	grep -qE -- "$1" out || fail "does not say \"$1\": $(cat out)"
}

says_only() { # says_only TEXT
	[ "$(cat out)" = "$1" ] || fail "does not say \"$1\" and nothing else: $(cat out)"
}

# refused PATTERN COMMAND...: there is no cluster, and the last line, paxctl's only one, says why.
refused() {
	local pattern=$1
	shift
	status 125 "$@"
	[[ $(grep -c '^paxctl: ' out) = 1 && $(tail -n 1 out) =~ $pattern ]] ||
		fail "does not end with one line like \"$pattern\": $(cat out)"
}

# await COMMAND...: waits for a condition.
await() {
	local limit=$((SECONDS + ${patience:-60}))
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $limit ] || { fail "waited in vain for: $*" && return 1; }
		sleep 0.05
	done
}

program() { # program NAME <SCRIPT
	{ echo '#!/bin/sh' && cat; } >"$1" && chmod +x "$1"
}

# run_cases CASE...: calls each function in an empty folder, then after_case. ONLY="CASE..." selects some.
run_cases() {
	local top=$PWD began
	for case in ${ONLY:-$*}; do
		[[ " $* " = *" $case "* ]] || continue
		began=$SECONDS
		mkdir -m 777 "$top/$case" && cd "$top/$case" || exit 1
		"$case"
		after_case
		echo "$case: $((SECONDS - began)) s"
	done
	exit $bad
}
