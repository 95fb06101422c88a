/* SPDX-License-Identifier: Apache-2.0 */
/*
 * handoff: two processes pass one lock to and fro; measured from just before the release until the other one runs.
 * Waking a core that has slept costs more than anything else here, so beside the floors stand limits that sleep and
 * hold as long as the case does. On two hosts that limit wakes four processes, where a hand-over wakes three: both
 * agents and the next holder.
 */
#include <sched.h>

#include "bench/harness/case.h"
#include "bench/harness/floor.h"
#include "bench/harness/baseline.h"
#include "bench/harness/member.h"
#include "bench/harness/sync.h"

#define HOLD_NEAR_NS (2 * NS_PER_US) /* until who said that it asks stands in the line */
#define HOLD_NS (500 * NS_PER_US)    /* ... and sleeps */
#define HOLD_REMOTE_NS (2 * NS_PER_MS)
#define LOOK_NS (100 * NS_PER_US)

struct handoff_with {
	const struct bench_cluster *cluster;
	const char *key;
	bool remote;      /* worker 1 is on another voter's host */
	const int *hosts; /* or each worker is on this observer */
	uint64_t hold_ns; /* once the other asks; 0: HOLD_NEAR_NS, awake */
};

struct handoff_shared {
	uint32_t asks[2];     /* this worker is about to acquire, or waits */
	uint32_t counts;      /* the releaser knew that the other waits */
	uint64_t released_at; /* these two are the owner's */
};

static void handoff_begin(struct worker *w, const void *with)
{
	const struct handoff_with *h = with;

	if (h->hosts)
		member_open_lock(w, h->cluster, h->hosts[w->index], PART_OBSERVER, h->key);
	else
		member_open_lock(w, h->cluster, -1, h->remote && w->index == 1 ? PART_VOTER : PART_HOME, h->key);
	if (h->remote)
		member_stay(w);
}

static void stay_awake(uint64_t ns)
{
	uint64_t until = now_ns() + ns;

	while (now_ns() < until)
		;
}

/* With the lock: until the other waits for it. */
static void hold(struct worker *w, struct handoff_shared *s, uint64_t ns)
{
	bool asked;

	while (!(asked = load_acquire(&s->asks[1 - w->index])) && worker_goes_on(w)) {
		if (ns)
			sleep_ns(LOOK_NS);
		else
			sched_yield();
	}
	if (asked && ns)
		sleep_ns(ns);
	else if (asked)
		stay_awake(HOLD_NEAR_NS);
	s->counts = asked;
}

static void handoff_turn(struct worker *w, const void *with)
{
	const struct handoff_with *h = with;
	struct handoff_shared *s = worker_shared(w);
	paxshm_lock_handle *lock = member_lock(w);
	bool ok = lock;

	while (ok && worker_goes_on(w)) {
		uint64_t asked = now_ns();

		store_release(&s->asks[w->index], 1u);
		ok = member_acquire(w, lock);
		uint64_t now = now_ns();
		store_release(&s->asks[w->index], 0u);
		if (!ok)
			break;
		/* Released before we asked: nothing was handed over. */
		if (s->counts && s->released_at > asked)
			worker_saw(w, s->released_at, now);
		hold(w, s, h->hold_ns);
		s->released_at = now_ns();
		ok = member_release(w, lock);
	}
	member_look(w);
}

static struct crew_plan handoff_plan(const struct handoff_with *with, const char *name)
{
	return (struct crew_plan){ .name = name,
				   .n = 2,
				   .begin = handoff_begin,
				   .turn = handoff_turn,
				   .end = member_end,
				   .with = with,
				   .shared_bytes = sizeof(struct handoff_shared) };
}

/* What is measured together; from TCP on, with another host. */
enum { MEMORY, WAKE, TICKET, NEAR, SLEPT, TCP, TCP_RESTED, FUTEX_RESTED, OTHER, OBSERVERS, ALL, ONE_HOST = TCP };

static int run(struct bench *b)
{
	static const uint64_t rest = HOLD_REMOTE_NS;
	int observers[2], rc = bench_need(b, ARRAY_LEN(observers), "");

	if (rc < 0)
		return rc;
	observers[0] = member_next_host(&b->cluster, PART_OBSERVER, -1);
	observers[1] = member_next_host(&b->cluster, PART_OBSERVER, observers[0]);
	struct handoff_with near = { .cluster = &b->cluster, .key = KEY_DIRECTORY "handoff/near" };
	struct handoff_with slept = { .cluster = &b->cluster, .key = KEY_DIRECTORY "handoff/same", .hold_ns = HOLD_NS };
	struct handoff_with other = {
		.cluster = &b->cluster, .key = KEY_DIRECTORY "handoff/other", .remote = true, .hold_ns = HOLD_REMOTE_NS
	};
	struct handoff_with observed = { .cluster = &b->cluster,
					 .key = KEY_DIRECTORY "handoff/observers",
					 .hosts = observers,
					 .hold_ns = HOLD_REMOTE_NS };
	struct crew_plan plans[ALL] = {
		[MEMORY] = floor_memory(),
		[WAKE] = baseline_wake(),
		[TICKET] = baseline_ticket(2),
		[NEAR] = handoff_plan(&near, "same host"),
		[SLEPT] = handoff_plan(&slept, "same host, slept"),
		[TCP] = floor_tcp(),
		[TCP_RESTED] = baseline_rested(baseline_tcp(PLACE_AS_SAID), "tcp, rested", &rest),
		[FUTEX_RESTED] = baseline_rested(baseline_futex(PLACE_ONE), "futex, rested", &rest),
		[OTHER] = handoff_plan(&other, "other host"),
		[OBSERVERS] = handoff_plan(&observed, "between observers"),
	};
	struct series *all[ALL] = { 0 };
	bool two = member_host(&b->cluster, PART_LEADER) >= 0 && member_host(&b->cluster, PART_VOTER) >= 0;
	unsigned n = !two ? ONE_HOST : observers[1] < 0 ? OBSERVERS : ALL;

	if (!two)
		bench_left_out("handoff", "other host", "the leader and another voter are not both on this machine");
	if (n < ALL)
		bench_left_out("handoff", "between observers", "it needs two voters and two observers on this machine");
	for (unsigned i = 0; i < n; i++)
		all[i] = series_new(&plans[i]);
	series_measure(all, n, b->seconds, "handoff");
	struct beside half = { .name = "polling memory / 2", .part = { all[MEMORY] }, .weight = { 0.5 } };
	struct beside ticket = { .name = "fair futex lock", .part = { all[TICKET] } };
	struct beside wire = { .name = "polling tcp/2 + memory",
			       .part = { all[TCP], all[MEMORY] },
			       .weight = { 0.5, 1 } };
	struct beside rested = { .name = "tcp + futex, rested", .part = { all[TCP_RESTED], all[FUTEX_RESTED] } };
	struct beside voters = { .name = "between voters", .part = { all[OTHER] } };
	report_latency(&b->report, "handoff", "same host", "us", all[NEAR], &half);
	report_latency(&b->report, "handoff", "same host, slept", "us", all[SLEPT], &ticket);
	if (two) {
		report_latency(&b->report, "handoff", "other host", "us", all[OTHER], &wire);
		report_latency(&b->report, "handoff", "other host, rested", "us", all[OTHER], &rested);
	}
	if (n == ALL)
		report_latency(&b->report, "handoff", "between observers", "us", all[OBSERVERS], &voters);
	report_limit(&b->report, "us", all[WAKE]);
	for (unsigned i = 0; i < n; i++)
		series_free(all[i]);
	return 0;
}

const struct bench_case case_handoff = {
	.name = "handoff",
	.what = "from the release until the next holder runs: same host, other host, between observers",
	.limit = "one way by polling; futex wake; fair futex lock; TCP and futex ping-pong",
	.needs = true,
	.run = run
};
