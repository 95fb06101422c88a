/* SPDX-License-Identifier: Apache-2.0 */
/* handoff: two processes pass one lock back and forth. It measures the time from just before a release until the other
 * process runs. Waking a sleeping core is the greatest cost, so some baselines sleep as long as the lock's waiter does.
 * Between two hosts, such a baseline wakes four processes. A hand-off wakes only three: both agents and the next
 * holder. */
#include <sched.h>

#include "bench/harness/case.h"
#include "bench/harness/floor.h"
#include "bench/harness/baseline.h"
#include "bench/harness/client.h"
#include "bench/harness/sync.h"

#define HOLD_NEAR_NS (2 * NS_PER_US) /* the time for the other worker to join the wait queue */
#define HOLD_NS (500 * NS_PER_US)    /* the time for the other worker to queue and fall asleep */
#define HOLD_REMOTE_NS (2 * NS_PER_MS)
#define LOOK_NS (100 * NS_PER_US)

struct handoff_with {
	const struct bench_cluster *cluster;
	const char *key;
	bool remote;      /* worker 1 is on another voter's host */
	const int *hosts; /* unless NULL, the observer on which each worker runs */
	uint64_t hold_ns; /* sleep this long once the other worker waits; 0: spin for HOLD_NEAR_NS */
};

struct handoff_shared {
	uint32_t asks[2];     /* set while that worker is about to acquire, or waits */
	uint32_t counts;      /* the releaser knew that the other worker was waiting */
	uint64_t released_at; /* only the holder writes this and `counts` */
};

static void handoff_begin(struct worker *w, const void *with)
{
	const struct handoff_with *h = with;

	if (h->hosts)
		client_open_lock(w, h->cluster, h->hosts[w->index], ROLE_OBSERVER, h->key);
	else
		client_open_lock(w, h->cluster, -1, h->remote && w->index == 1 ? ROLE_VOTER : ROLE_HOME, h->key);
	if (h->remote)
		client_pin(w);
}

static void stay_awake(uint64_t ns)
{
	uint64_t until = now_ns() + ns;

	while (now_ns() < until)
		;
}

/* Keeps the lock until the other worker has had time to start waiting for it. */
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
	paxshm_lock_handle *lock = client_lock(w);
	bool ok = lock;

	while (ok && worker_goes_on(w)) {
		uint64_t asked = now_ns();

		store_release(&s->asks[w->index], 1u);
		ok = client_acquire(w, lock);
		uint64_t now = now_ns();
		store_release(&s->asks[w->index], 0u);
		if (!ok)
			break;
		/* Record a hand-off only if the other worker released the lock after our request. */
		if (s->counts && s->released_at > asked)
			worker_record(w, s->released_at, now);
		hold(w, s, h->hold_ns);
		s->released_at = now_ns();
		ok = client_release(w, lock);
	}
	client_check_agents(w);
}

static struct group_plan handoff_plan(const struct handoff_with *with, const char *name)
{
	return (struct group_plan){ .name = name,
				    .n = 2,
				    .begin = handoff_begin,
				    .turn = handoff_turn,
				    .end = client_end,
				    .with = with,
				    .shared_bytes = sizeof(struct handoff_shared) };
}

/* Indices of the measurements, which run alternately. TCP and the later ones need a second host. */
enum { MEMORY, WAKE, TICKET, NEAR, SLEPT, TCP, TCP_RESTED, FUTEX_RESTED, OTHER, OBSERVERS, ALL, ONE_HOST = TCP };

static int run(struct bench *b)
{
	static const uint64_t rest = HOLD_REMOTE_NS;
	int observers[2], rc = bench_need(b, ARRAY_LEN(observers), "");

	if (rc < 0)
		return rc;
	observers[0] = client_next_host(&b->cluster, ROLE_OBSERVER, -1);
	observers[1] = client_next_host(&b->cluster, ROLE_OBSERVER, observers[0]);
	struct handoff_with near = { .cluster = &b->cluster, .key = KEY_DIRECTORY "handoff/near" };
	struct handoff_with slept = { .cluster = &b->cluster, .key = KEY_DIRECTORY "handoff/same", .hold_ns = HOLD_NS };
	struct handoff_with other = {
		.cluster = &b->cluster, .key = KEY_DIRECTORY "handoff/other", .remote = true, .hold_ns = HOLD_REMOTE_NS
	};
	struct handoff_with observed = { .cluster = &b->cluster,
					 .key = KEY_DIRECTORY "handoff/observers",
					 .hosts = observers,
					 .hold_ns = HOLD_REMOTE_NS };
	struct group_plan plans[ALL] = {
		[MEMORY] = floor_memory(),
		[WAKE] = baseline_wake(),
		[TICKET] = baseline_ticket(2),
		[NEAR] = handoff_plan(&near, "same host"),
		[SLEPT] = handoff_plan(&slept, "same host, slept"),
		[TCP] = floor_tcp(),
		[TCP_RESTED] = baseline_rested(baseline_tcp(PLACE_DEFAULT), "tcp, rested", &rest),
		[FUTEX_RESTED] = baseline_rested(baseline_futex(PLACE_ONE), "futex, rested", &rest),
		[OTHER] = handoff_plan(&other, "other host"),
		[OBSERVERS] = handoff_plan(&observed, "between observers"),
	};
	struct series *all[ALL] = { 0 };
	bool two = client_host(&b->cluster, ROLE_LEADER) >= 0 && client_host(&b->cluster, ROLE_VOTER) >= 0;
	unsigned n = !two ? ONE_HOST : observers[1] < 0 ? OBSERVERS : ALL;

	if (!two)
		bench_skipped("handoff", "other host", "the leader and another voter are not both on this machine");
	if (n < ALL)
		bench_skipped("handoff", "between observers", "it needs two voters and two observers on this machine");
	for (unsigned i = 0; i < n; i++)
		all[i] = series_new(&plans[i]);
	series_measure(all, n, b->seconds, "handoff");
	struct baseline half = { .name = "polling memory / 2", .part = { all[MEMORY] }, .weight = { 0.5 } };
	struct baseline ticket = { .name = "fair futex lock", .part = { all[TICKET] } };
	struct baseline wire = { .name = "polling tcp/2 + memory",
				 .part = { all[TCP], all[MEMORY] },
				 .weight = { 0.5, 1 } };
	struct baseline rested = { .name = "tcp + futex, rested", .part = { all[TCP_RESTED], all[FUTEX_RESTED] } };
	struct baseline voters = { .name = "between voters", .part = { all[OTHER] } };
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
