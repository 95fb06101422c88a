#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# probe.sh: the operations of table.py with paxctl, and their baselines with the system's commands.
set -eu

operate() {
	case $name in
	lock) paxctl lock "$1" -- true ;;
	several) paxctl lock "${also[@]:1}" "$1" -- true ;;
	file) paxctl lock --file "$1" -- true ;;
	permit) paxctl lock --jobs "$size" "$1" -- true ;;
	count) paxctl count "$1" ;;
	once) paxctl once "$1" -- true ;;
	find) paxctl lookup "$1" ;;
	send | call) paxctl "$name" "$1" "$bytes" ;;
	ls) paxctl ls ;;
	json) paxctl ls --json ;;
	mutex | flock) flock flock true ;;
	stat) stat "$1" ;;
	pipe) /bin/echo "$bytes" ;;
	readdir) ls -l ;;
	*) false ;;
	esac
}

while read -r name count size n_keys; do
	mapfile -t -n "$n_keys" keys
	also=("${keys[@]/#/--also=}")
	printf -v bytes "%${size}s" x
	began=${EPOCHREALTIME/[.,]/}
	for ((i = 0; i < count; i++)); do operate "${keys[i % n_keys]}"; done </dev/null >/dev/null
	echo $(((${EPOCHREALTIME/[.,]/} - began) * 1000))
done
