#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Agents hold back frames that no host waits for. Programs must not notice that: under each leader, while a follower is
# stopped, and when the leader is killed under load.
# shellcheck disable=SC2086,SC2317
set -u

. tests/cluster/rigs/site.sh

cat >"$work/move.c" <<'END'
#include <err.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "paxshm.h"

#define CHECK(fact) ((fact) ? (void)0 : errx(1, "%s: not so: %s", key, #fact))

/* B acts within microseconds of A's grant and of A's release, while frames about them are held. Without a leader,
 * the calls that do not wait may fail for that reason. */
static void move(paxshm_session *a, paxshm_session *b, const char *key)
{
	struct paxshm_acquire wait = PAXSHM_INIT(wait), try = PAXSHM_INIT(try);
	struct paxshm_grant first = PAXSHM_INIT(first), second = PAXSHM_INIT(second);
	struct paxshm_who who = PAXSHM_INIT(who);
	static unsigned n;

	wait.deadline_ns = paxshm_deadline_ms(30000);
	try.flags = PAXSHM_NOWAIT;
	CHECK(paxshm_lock_with(a, key, &wait, &first) == 0);
	if (++n % 3 == 0)
		CHECK(paxshm_holder(b, key, strlen(key), PAXSHM_LINEARIZABLE, &who) != -ESRCH);
	if (n % 3 == 1)
		CHECK(paxshm_lock_with(b, key, &try, NULL) < 0);
	CHECK(paxshm_unlock(a, key) == 0);
	CHECK(paxshm_lock_with(b, key, &wait, &second) == 0);
	CHECK(second.token > first.token);
	CHECK(paxshm_unlock(b, key) == 0);
}

/* move ROUNDS SOCKET...: in each round a fresh lock moves from each host to each other one. */
int main(int argc, char **argv)
{
	paxshm_session *sessions[argc];
	char key[128];

	for (int i = 2; i < argc; i++) {
		struct paxshm_options options = PAXSHM_INIT(options);

		options.socket = argv[i];
		if (paxshm_open(&sessions[i], &options))
			errx(1, "%s", paxshm_open_reason());
	}
	for (int round = 0; round < atoi(argv[1]); round++)
		for (int a = 2; a < argc; a++)
			for (int b = 2; b < argc; b++) {
				snprintf(key, sizeof(key), "/scratch/climate/run-%d/output/restart/ocean/level-%d/from-%d-to-%d.nc",
					 (int)getpid(), round, a, b);
				if (a != b)
					move(sessions[a], sessions[b], key);
			}
	return 0;
}
END
${CC:-cc} -I lib "$work/move.c" "$BUILD/libpaxshm.a" -pthread -o "$work/bin/move" || exit 1

sockets() { for name; do echo "/proc/$(cat "$work/$name/pid")/root/run/paxshm/agent.sock"; done; }
status_field() { on "$1" paxctl status --json | sed -n "s/.*\"$2\": *\"*\([0-9]*\).*/\1/p" | head -n 1; }
leads() { on elder paxctl leader move "$1" && on elder paxctl leader | grep -q "$1"; }

start_site damson elder
for leader in apple cherry banana; do
	until_true "$leader leads" leads $leader
	all=$(sockets $hosts)
	move 6 $all || fail "under $leader"
done

# Stop cherry, which is the follower that the leader banana asks first, and which feeds the observers.
others=$(sockets apple banana damson elder) cherry=$(status_field cherry agent_pid)
kill -STOP "$cherry"
move 6 $others || fail 'while a follower is stopped'
kill -CONT "$cherry"
move 3 $all || fail 'when it has continued'

others=$(sockets apple cherry damson elder) banana="$(cat "$work/banana/keeper") $(status_field banana agent_pid)"
before=$(status_field elder applied)
move 100 $others &
program=$!
while [ "$(status_field elder applied)" = "$before" ] && kill -0 $program; do :; done
kill -KILL $banana 2>/dev/null # the agent may already have ended with its keeper
wait $program || fail 'when the leader is killed'

grep event=peer.bad "$work"/*/log && fail 'a host was refused'
exit $bad
