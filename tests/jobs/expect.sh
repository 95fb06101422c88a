# SPDX-License-Identifier: Apache-2.0
# Assertions on the exit status and output of commands, for the tests of paxctl job.
# shellcheck shell=bash

. tests/common.sh
unset PAXSHM_NO_STARTER # tests/run sets this variable, but jobs need their starters

# Removes the variables of a batch job in which the test itself may run, so that paxctl does not see them.
leave_job() { unset "${!SLURM@}" "${!PBS_@}" "${!LSB_@}" "${!FLUX_@}" "${!PAXSHM_@}" "${!OMPI_@}" "${!PMI_@}"; }

# status EXPECTED COMMAND...: runs the command and checks its exit status. The file "out" gets its output.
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

# refused PATTERN COMMAND...: paxctl job must exit with 125, and its only message must come last and match.
refused() {
	local pattern=$1
	shift
	status 125 "$@"
	[[ $(grep -c '^paxctl: ' out) = 1 && $(tail -n 1 out) =~ $pattern ]] ||
		fail "does not end with one line like \"$pattern\": $(cat out)"
}

await() { until_true "$*" "$@"; } # await COMMAND...

program() { # program NAME <SCRIPT
	{ echo '#!/bin/sh' && cat; } >"$1" && chmod +x "$1"
}

build_joiner() { # build_joiner FOLDER
	${CC:-cc} -I"$top" -o "$1/joiner" "$top/tests/jobs/joiner.c" "$BUILD/libpaxshm.a" -pthread
}
