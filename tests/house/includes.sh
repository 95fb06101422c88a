#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks which file may include which. Includes are written from the root. Every file may include lib/base and
# lib/process. shm and net include nothing else, and only tools/paxshmd includes both. lib includes shm. The tools and
# the benchmark also share lib/convention, lib/file, lib/file_lock/hidden, lib/job and tools/common. Except for paxshmd,
# they reach an agent only through lib/private.h and the public header, which includes none of ours. The benchmark's
# link_end also includes net.
set -eu

# place FILE: sets $place to the path whose include rules apply to FILE. For example, spaces/disk has those of disk.
place() {
	case $1 in
	spaces/io/* | spaces/ledger/*) place=io/$1 ;;
	spaces/keeper/* | spaces/disk/* | spaces/config/*) place=${1#spaces/} ;;
	spaces/*/*) place=$1 ;;
	spaces/*) place=common/$1 ;;
	*) place=$1 ;;
	esac
}

# paxshmd_may FILE INCLUDED: like may(), for paths below tools/paxshmd. Other modules see the agent only by agent.h.
paxshmd_may() {
	case $2 in agent.h | frames.h | probe.h | shm/*) return 0 ;; esac
	place "$1" && set -- "$place" "$2"
	place "$2" && set -- "$1" "$place"
	case $1 in
	io/spaces/ledger/*) case $2 in io/spaces/ledger/* | common/spaces/*) return 0 ;; esac ;;
	main.c) case $2 in job/* | pool/serve.h | keeper/* | io/* | disk/* | config/* | common/*) return 0 ;; esac ;;
	job/*) case $2 in job/* | pool/* | parent/* | keeper/starter_guard.h | config/* | common/* | net/address.h) return 0 ;; esac ;;
	pool/*) case $2 in pool/* | parent/* | keeper/starter_guard.h | io/peers/guest_frame.h | disk/* | config/* | common/* | net/*) return 0 ;; esac ;;
	parent/*) case $2 in parent/* | keeper/* | config/* | common/* | net/address.h | lib/paxshm.h) return 0 ;; esac ;;
	keeper/* | io/*) case $2 in "${1%%/*}"/* | disk/* | config/* | common/* | net/*) return 0 ;; esac ;;
	disk/*) case $2 in disk/* | config/* | common/* | net/*) return 0 ;; esac ;;
	config/* | common/*) case $2 in config/* | common/* | net/*) return 0 ;; esac ;;
	agent.h | frames.h | agent/*) case $2 in net/paxos/* | net/wire*.h) return 0 ;; esac ;;
	esac
	case $1 in pool/pool_member.c | pool/lost_pool.c) case $2 in lib/session/session.h) return 0 ;; esac ;; esac
	case $1/$2 in pool/program_holds.c/lib/session/owner.h | agent/replication/pool/journal.c/disk/journal_format.h) return 0 ;; esac
	case $1 in
	agent/core/*) case $2 in agent/internal.h | agent/core/*) return 0 ;; esac ;;
	agent/replication/*) case $2 in agent/internal.h | agent/core/* | agent/replication/*) return 0 ;; esac ;;
	agent/*) case $2 in agent/*) return 0 ;; esac ;;
	esac
	return 1
}

# may FILE INCLUDED: succeeds if FILE may include INCLUDED. Both are paths from the root.
may() {
	case $1 in lib/paxshm.h) return 1 ;; esac
	case $2 in lib/base/* | lib/process/*) return 0 ;; esac
	case $1 in tools/* | bench/*) case $2 in lib/convention/* | lib/file/* | lib/job/* | lib/private.h | tools/common/*) return 0 ;; esac ;; esac
	case $1 in tools/* | bench/*) case $2 in lib/file_lock/hidden/* | lib/once/once.h | lib/once/terms.h | lib/each/each.h | lib/each/each_field.h) return 0 ;; esac ;; esac
	case $1 in
	lib/convention/program_end.h) case $2 in lib/paxshm.h) return 0 ;; esac ;;
	lib/base/version.h) case $2 in lib/paxshm.h) return 0 ;; esac ;;
	lib/base/* | lib/process/*) ;;
	lib/convention/* | lib/file/* | lib/job/*) case $2 in "${1%/*}"/*) return 0 ;; esac ;;
	lib/file_lock/hidden/*) case $2 in lib/file_lock/hidden/* | lib/file/*) return 0 ;; esac ;;
	shm/*) case $2 in shm/*) return 0 ;; esac ;;
	net/*) case $2 in net/*) return 0 ;; esac ;;
	lib/*) case $2 in lib/* | shm/*) return 0 ;; esac ;;
	tools/paxshmd/*) paxshmd_may "${1#tools/paxshmd/}" "${2#tools/paxshmd/}" && return 0 ;;
	tools/paxctl/common/*) case $2 in lib/paxshm.h | tools/paxctl/common/*) return 0 ;; esac ;;
	tools/paxctl/*) case $2 in lib/paxshm.h | tools/paxctl/*) return 0 ;; esac ;;
	tools/*/*) case $2 in lib/paxshm.h | "${1%/*}"/*) return 0 ;; esac ;;
	bench/cases/link_end.?) case $2 in bench/* | net/*) return 0 ;; esac ;;
	bench/harness/*) case $2 in lib/paxshm.h | bench/harness/*) return 0 ;; esac ;;
	bench/*) case $2 in lib/paxshm.h | bench/*) return 0 ;; esac ;;
	tests/demo/*) case $2 in lib/paxshm.h | tests/demo/*) return 0 ;; esac ;;
	tests/*) return 0 ;;
	esac
	return 1
}

# Prints one line for each include: the file, and the included path.
included() {
	find lib shm net tools bench tests -name '*.[ch]' -exec grep -H '^[[:space:]]*#[[:space:]]*include[[:space:]]*"' {} + |
		sed 's/^\([^:]*\):[^"]*"\([^"]*\)".*/\1 \2/'
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
included >"$work/all"
bad=0
while read -r file path; do
	if [ ! -f "$path" ] || [ "${path#*../}" != "$path" ]; then
		echo "$file: includes \"$path\", which is no path from the root"
		bad=1
	elif ! may "$file" "$path"; then
		echo "$file: must not include $path"
		bad=1
	fi
done <"$work/all"
exit $bad
