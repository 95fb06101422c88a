#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The agent's rooms, highest first: agent, messages, locks with names, replication, core. A room calls only
# itself and those below it, and writes only its own members of `struct agent`. Comments in that structure name the room
# whose members follow; the first are core's.
set -eu
BUILD=${BUILD:-build}
top=tools/paxshmd/agent

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# create.c begins all members. Persistent state is changed by every room, under `undo`.
sources=$(find $top -name '*.c' | sort)
# shellcheck disable=SC2046,SC2086
nm -A $(echo "$sources" | sed "s|^|$BUILD/|; s|c$|o|") >"$work/symbols"
# shellcheck disable=SC2046
awk -v build="$BUILD" -f tests/house/rooms.awk reading=symbols "$work/symbols" reading=headers net/paxos/paxos.h \
	reading=structure $top/internal.h reading=sources $(find $top -name '*.[ch]' ! -path $top/create.c) >"$work/found"
! grep -vE ' writes (state|tables|names|arena|gates|undo) of core$' "$work/found"
