#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Observers that take turns with a lock open a direct link, and close it when they are done. If a firewall blocks the
# link, they still take their turns, and no host logs anything about it. The test also covers a space.
# shellcheck disable=SC2317
set -u

. tests/cluster/rigs/site.sh

cat >"$work/turns.c" <<'END'
#include <stdio.h>
#include <unistd.h>
#include "paxshm.h"

/* turns KEY FILE: takes turns until the file exists. Each one is long enough for another host to ask. */
int main(int argc, char **argv)
{
	paxshm_session *s;

	if (argc != 3 || paxshm_open(&s, NULL))
		return 1;
	while (access(argv[2], F_OK)) {
		if (paxshm_lock(s, argv[1]) || dprintf(1, "%d\n", getpid()) < 0 || usleep(2000) || paxshm_unlock(s, argv[1]))
			return 1;
	}
	return paxshm_close(s) != 0;
}
END
${CC:-cc} -I lib "$work/turns.c" "$BUILD/libpaxshm.a" -pthread -o "$work/bin/turns" || exit 1

key=/scratch/project-4711/climate/ensemble-03/output/2031/restart/catalogue.index.lock
settings='host_lease_ms = 1000
spaces = 2'
start_site damson elder fig grape hazel

# Hosts 5 to 8 are elder, fig, grape and hazel.
is_linked() { on "$1" ss -Htn state established dst "10.0.0.$2" | grep -q .; }
is_not_linked() { ! is_linked "$@"; }
has_changed_hands() { [ "$(uniq "$work/turns" | wc -l)" -ge 200 ]; }

# take_turns HOST HOST CONDITION…: programs on both hosts take turns with the lock until the condition holds.
take_turns() {
	rm -f "$work/done" "$work/turns"
	on "$1" turns $key "$work/done" >>"$work/turns" &
	first=$!
	on "$2" turns $key "$work/done" >>"$work/turns" &
	second=$! pair="$1 and $2"
	shift 2
	until_true "$pair: $*" "$@"
	: >"$work/done"
	wait $first && wait $second || fail "$pair: a turn failed"
}

take_turns elder fig is_linked elder 6

until_true 'banana leads' on cherry paxctl leader move banana
take_turns elder damson is_linked elder 4

on grape ip neighbour replace 10.0.0.8 lladdr 02:00:00:00:00:01 dev eth0 || exit 1 # drops packets silently
take_turns grape hazel has_changed_hands
is_linked grape 8 && fail 'a link through a firewall'

take_turns fig grape is_linked fig 7

export PAXSHM_SPACE=user
take_turns elder hazel is_linked elder 8

until_true 'the unused link is closed' is_not_linked fig 7
until_true 'the unused link of the space is closed' is_not_linked elder 8

grep -E 'event=(peer\.|link\.[a-z]* peer="?(damson|elder|fig|grape|hazel))' "$work"/[d-h]*/log &&
	fail 'an observer has logged a link to another one'
exit $bad
