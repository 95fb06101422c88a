#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Who may include whom. shm and net include nothing of each other; both meet in tools/paxshmd alone. lib includes shm. The other tools and
# the benchmark are programs like any user's and include the public header; link_end of the benchmark plays one end of a link and includes net.
# Some headers of lib are open to all; the public one includes none of ours.
set -eu

# paxshmd_may FILE INCLUDED: the same inside tools/paxshmd, whose name is left out. agent.h is all that others see of the agent.
paxshmd_may() {
	case $2 in agent.h | probe.h | shm/*) return 0 ;; esac
	case $1 in
	main.c) case $2 in keeper/* | io/* | common/*) return 0 ;; esac ;;
	keeper/*) case $2 in keeper/* | common/* | net/*) return 0 ;; esac ;;
	io/*) case $2 in io/* | common/* | net/*) return 0 ;; esac ;;
	common/*) case $2 in common/* | net/*) return 0 ;; esac ;;
	agent.h | agent/*) case $2 in net/paxos/* | net/wire*.h) return 0 ;; esac ;;
	esac
	case $1 in
	agent/core/*) case $2 in agent/internal.h | agent/core/*) return 0 ;; esac ;;
	agent/replication/*) case $2 in agent/internal.h | agent/core/* | agent/replication/*) return 0 ;; esac ;;
	agent/*) case $2 in agent/*) return 0 ;; esac ;;
	esac
	return 1
}

# may FILE INCLUDED: both as paths from the top.
may() {
	case $1 in lib/paxshm.h) return 1 ;; esac
	case $2 in lib/base.h | lib/program_start.h | lib/compat.h | lib/mutant.h | lib/process_role.h | lib/process_stat.h | lib/undo.h | lib/version.h) return 0 ;; esac
	case $1 in
	shm/*) case $2 in shm/*) return 0 ;; esac ;;
	net/*) case $2 in net/*) return 0 ;; esac ;;
	lib/*) case $2 in lib/* | shm/*) return 0 ;; esac ;;
	tools/paxshmd/*) paxshmd_may "${1#tools/paxshmd/}" "${2#tools/paxshmd/}" && return 0 ;;
	tools/*/*)
		case $2 in lib/paxshm.h | "${1%/*}"/*) return 0 ;; esac
		;;
	bench/link_end.?) case $2 in bench/* | net/*) return 0 ;; esac ;;
	bench/* | tests/demo/*) case $2 in lib/paxshm.h | "${1%/*}"/*) return 0 ;; esac ;;
	tests/*) return 0 ;;
	esac
	return 1
}

# A line each: who includes, what he wrote, and where that is.
included() {
	find lib shm net tools bench tests -name '*.[ch]' -exec grep -H '^[[:space:]]*#[[:space:]]*include[[:space:]]*"' {} + |
		sed 's/^\([^:]*\):[^"]*"\([^"]*\)".*/\1 \2/' >"$work/names"
	sed 's|[^/]* |/|' "$work/names" | xargs realpath -m --relative-to=. | paste -d ' ' "$work/names" -
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
included >"$work/all"
bad=0
while read -r file name path; do
	if [ ! -f "$path" ]; then
		echo "$file: includes \"$name\", which is not there (includes are relative)"
		bad=1
	elif ! may "$file" "$path"; then
		echo "$file: must not include $path"
		bad=1
	fi
done <"$work/all"
exit $bad
