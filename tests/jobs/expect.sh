# SPDX-License-Identifier: Apache-2.0
#
# Read by the tests of paxctl job: what is expected of a command.
# shellcheck shell=bash

. tests/common.sh
unset PAXSHM_NO_STARTER # of tests/run

# The test may itself run in a job, which paxctl must not see.
leave_job() { unset "${!SLURM@}" "${!PBS_@}" "${!LSB_@}" "${!FLUX_@}" "${!PAXSHM_@}" "${!OMPI_@}" "${!PMI_@}"; }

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

await() { until_true "$*" "$@"; } # await COMMAND...

program() { # program NAME <SCRIPT
	{ echo '#!/bin/sh' && cat; } >"$1" && chmod +x "$1"
}

build_joiner() { # build_joiner FOLDER
	${CC:-cc} -I"$top" -o "$1/joiner" "$top/tests/jobs/joiner.c" "$BUILD/libpaxshm.a" -pthread
}
