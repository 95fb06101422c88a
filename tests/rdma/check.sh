# SPDX-License-Identifier: Apache-2.0
#
# Helpers that inside.sh and jobs.sh source. Those scripts end with `exit "$wrong"`, the count of failed checks.
# shellcheck shell=sh
wrong=0

now_ms() { read -r up _ </proc/uptime; echo "${up%.*}${up#*.}0"; }
began_ms=$(now_ms)

check() { # check TEXT COMMAND...: runs the command, and prints "ok" or "WRONG" with the text
	text=$1
	shift
	if "$@"; then
		printf '  ok    %-66s %4s s\n' "$text" $((($(now_ms) - began_ms) / 1000))
	else
		echo "  WRONG $text"
		wrong=$((wrong + 1))
	fi
}

sent() { cat /sys/class/infiniband/rxe"$1"/ports/1/hw_counters/sent_pkts; }
