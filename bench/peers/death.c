/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/peers/death.h"

#include <signal.h>

#include "bench/peers/placement.h"

#define ARRIVAL_NS (5 * NS_PER_MS) /* the time for the waiter's request to reach the holder's host */

enum { HOLDER_HOST, WAITER_HOST };

/* The times that paxbench and the waiting program share. */
struct times {
	uint64_t granted_ns;           /* when the waiter got the lock */
	uint64_t allowed_ns, spent_ns; /* the time budget of all turns so far, and the time used */
};

/* ---- in a worker ---- */

static struct program program;

static bool open_at(struct worker *w, const struct cell *c, unsigned host)
{
	program.pattern = c->pattern;
	program.host = host;
	program.doomed = host == HOLDER_HOST;
	placement_put(getpid(), peer_core(host));
	return peer_open(c->peer, w, &program);
}

static void holder_begin(struct worker *w, const void *with)
{
	if (open_at(w, with, HOLDER_HOST))
		program.calls->acquire(w, program.locks);
}

static void waiter_begin(struct worker *w, const void *with)
{
	open_at(w, with, WAITER_HOST);
}

static void waiter_turn(struct worker *w, const void *with)
{
	struct times *times = worker_shared(w);

	(void)with;
	if (!program.calls->acquire(w, program.locks))
		return;
	times->granted_ns = now_ns();
	program.calls->release(w, program.locks);
}

/* ---- in paxbench ---- */

struct series *death_series(struct cell *c)
{
	return series_new(&(struct group_plan){ .name = c->peer->name,
						.n = 1,
						.begin = waiter_begin,
						.turn = waiter_turn,
						.end = c->peer->close,
						.with = c,
						.shared_bytes = sizeof(struct times) });
}

static struct times *times_of(struct series *s)
{
	return worker_shared(group_worker(&s->group, 0));
}

/* Kills the holder while the waiter waits, and records the time to the grant. The holder asked after `begun_ns`. */
static void kill_holder(struct series *s, unsigned round, pid_t holder, uint64_t begun_ns)
{
	uint64_t took_ns = 0;

	group_go(&s->group);
	sleep_ns(ARRIVAL_NS);
	uint64_t killed_ns = now_ns();

	kill(holder, SIGKILL); /* the pid is valid until it is reaped */
	int rc = group_finish(&s->group, &took_ns);

	if (!series_take(s, round, rc, took_ns))
		return;
	uint64_t granted_ns = times_of(s)->granted_ns;

	/* Record only a grant after the kill. An earlier one is no error if the holder's lease ran out in a stall. */
	if (granted_ns > killed_ns)
		series_record(s, round, granted_ns - killed_ns);
	else if (granted_ns - begun_ns < PEER_LEASE_S * NS_PER_S)
		series_fail(s, EXCLUSION_BROKEN);
}

static void one_death(struct cell *c, unsigned round, uint64_t begun_ns)
{
	struct series *holder =
		series_new(&(struct group_plan){ .name = c->peer->name, .n = 1, .begin = holder_begin, .with = c });

	if (holder->errors)
		series_fail(c->series, holder->why);
	else
		kill_holder(c->series, round, holder->group.pids[0], begun_ns);
	group_kill(&holder->group);
	series_free(holder);
}

void death_turn(struct cell *c, unsigned round, uint64_t ns)
{
	struct times *times = times_of(c->series);

	times->allowed_ns += ns;
	while (times->spent_ns < times->allowed_ns) {
		uint64_t begun_ns = now_ns();

		one_death(c, round, begun_ns);
		if (c->series->errors) /* the waiter's group and its memory may be gone */
			return;
		times->spent_ns += now_ns() - begun_ns;
	}
}
