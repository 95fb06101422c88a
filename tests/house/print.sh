#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks that all text for people goes through lib/base/print.h or tools/common/usage.h, which escape control bytes.
set -u

# These files write formats for programs, with their own quoting. They may use stdio, but not name stdout or stderr.
formats='bench/harness/plot.c bench/harness/report.c bench/peers/comparison.c bench/peers/mpi.c bench/peers/picture.c bench/peers/redis.c
tools/paxcluster/cluster.c tools/paxcluster/launch.c tools/paxcluster/process.c
tools/paxctl/job/coordinator.c tools/paxctl/job/environment.c tools/paxctl/job/launcher.c tools/paxctl/job/slurm.c
tools/paxctl/views/metrics/prometheus.c
tools/common/config_state.c tools/paxshmd/spaces/disk/space_size.c tools/paxshmd/io/busiest_keys.c
tools/paxshmd/pool/roster.c'
# Not checked: the two modules themselves; ASSERT, mpi_ranks.c and probe.c, which print no user's text and lack print();
# the log, which writes the output of print_into(); and the lines of a job's agent, which paxctl reads and prints.
exempt='lib/base/print.c tools/common/usage.c lib/base/base.h bench/peers/mpi_ranks.c bench/features/probe.c tools/paxshmd/common/log.c tools/paxshmd/job/channel.c'

bad=0
for file in $formats $exempt; do
	[ -f "$file" ] || { echo "$0: $file is not there any more: take it off the list" && bad=1; }
done

# shellcheck disable=SC2046
awk -v formats="$formats" -v exempt="$exempt" '
	function listed(list) { gsub(/\n/, " ", list); return index(" " list " ", " " FILENAME " ") }
	function refuse(calls, name) {
		if (!match(statement, "[^A-Za-z0-9_.>](" calls ")[(]")) return 0
		name = substr(statement, RSTART + 1, RLENGTH - 1)
		print FILENAME ":" FNR ": " name ") does not escape: use lib/base/print.h or tools/common/usage.h"
		return bad = 1
	}
	listed(exempt) || /^[ \t]*\/?\*([ \t]|$)/ { next }
	{
		gsub(/"([^"\\]|\\.)*"|\/\*.*\*\//, "")
		statement = statement " " $0
	}
	/[;{][ \t]*$/ {
		if (!refuse("v?printf|puts|putchar|perror|psignal|v?(err|warn)x?|error|argp_(parse|error|failure)")) {
			if (statement ~ /std(out|err)|STD(OUT|ERR)_FILENO|(write|writev|dprintf)\([12],/) refuse("v?[fd]printf|f?put[cs]|f?write|writev")
			else if (!listed(formats)) refuse("v?[fd]printf|f?put[cs]|fwrite")
		}
		statement = ""
	}
	END { exit bad }' $(find lib shm net tools bench -name '*.[ch]' | sort) || bad=1
exit $bad
