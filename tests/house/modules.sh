#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks the layering of the agent's modules, highest first: agent, messages, locks with names, replication, core. A
# module may call only itself and lower ones, and write only its own members of `struct agent`. Comments in that
# structure name the module whose members follow; the first members belong to core.
set -eu
BUILD=${BUILD:-build}
top=tools/paxshmd/agent

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Leave out create.c, which initializes all members. The last line lets every module write the persistent state.
sources=$(find $top -name '*.c' | sort)
# shellcheck disable=SC2046,SC2086
nm -A $(echo "$sources" | sed "s|^|$BUILD/|; s|c$|o|") >"$work/symbols"
# shellcheck disable=SC2046
awk -v build="$BUILD" -f tests/house/modules.awk reading=symbols "$work/symbols" reading=headers net/paxos/paxos.h \
	reading=structure $top/internal.h reading=sources $(find $top -name '*.[ch]' ! -path $top/create.c) >"$work/found"
! grep -vE ' writes (state|tables|names|arena|gates|undo) of core$' "$work/found"
