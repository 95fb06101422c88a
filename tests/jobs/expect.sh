# SPDX-License-Identifier: Apache-2.0
# Assertions on the exit status and output of commands, for the tests of paxctl job.
# shellcheck shell=bash

. tests/common.sh
unset PAXSHM_NO_STARTER # tests/run sets this variable, but jobs need their starters

# Removes the variables of a batch job in which the test itself may run, so that paxctl does not see them.
leave_job() { unset "${!SLURM@}" "${!PBS_@}" "${!LSB_@}" "${!FLUX_@}" "${!PAXSHM_@}" "${!OMPI_@}" "${!PMI_@}"; }

# exits EXPECTED COMMAND...: runs the command and checks its exit status. The file "out" gets its output.
exits() {
	local expected=$1 rc
	shift
	"$@" >out 2>&1
	rc=$?
	[ $rc = "$expected" ] || fail "exit $rc, not $expected: $*: $(cat out)"
}

prints() { # prints PATTERN
	grep -qE -- "$1" out || fail "does not say \"$1\": $(cat out)"
}

# prints_only TEXT: checks the whole output, except for a warning that Open MPI prints if its ssh has started first.
prints_only() {
	[ "$(sed '/plm:rsh: Warning: setpgid/d; /: waiting: .*its directory does not respond/d' out)" = "$1" ] ||
		fail "does not say \"$1\" and nothing else: $(cat out)"
}

# refused PATTERN COMMAND...: paxctl job must exit with 125, and its only message must come last and match.
refused() {
	local pattern=$1
	shift
	exits 125 "$@"
	[[ $(grep -c '^paxctl: ' out) = 1 && $(tail -n 1 out) =~ $pattern ]] ||
		fail "does not end with one line like \"$pattern\": $(cat out)"
}

await() { until_true "$*" "$@"; } # await COMMAND...

queue_is_empty() { [ -z "$(squeue -h)" ]; }
processes_of() { grep -lsxz "SLURM_JOB_ID=$1" /proc/[0-9]*/environ | cut -d/ -f3; } # processes_of JOB_ID
job_of() { tr '\0' '\n' <"/proc/$1/environ" | sed -n 's/^SLURM_JOB_ID=//p'; }       # job_of PID

program() { # program NAME <SCRIPT
	{ echo '#!/bin/sh' && cat; } >"$1" && chmod +x "$1"
}

build_joiner() { # build_joiner FOLDER
	${CC:-cc} -I"$top" -o "$1/joiner" "$top/tests/jobs/joiner.c" "$BUILD/libpaxshm.a" -pthread
}
