/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quorum: time to acquire a lock that the cluster must grant. The applied index of the host must rise with each
 * acquire, which proves that there was a round. Nothing is released while the clock runs: a few hundred locks are
 * acquired, then all are released and the hosts come to rest. In a long run evicting idle delegations is part of
 * what is measured.
 *
 * The floor is one polling round trip over TCP and one in shared memory. The same round trips between processes that
 * sleep are reported as rows of their own. With --pin the asked host has a core of its own; without it the scheduler
 * likes to put two processes that wake each other on one core, so the sleeping round trips are also measured between
 * two cores.
 */
#include <sched.h>
#include <stdio.h>
#include <sys/resource.h>

#include "bench/cases/breakdown.h"
#include "bench/harness/case.h"
#include "bench/harness/floor.h"
#include "bench/harness/baseline.h"
#include "bench/harness/member.h"
#include "bench/cases/quorum.h"
#include "bench/harness/sync.h"

#define HELD 256u /* acquired before they are released */
#define REST_MS 50u
#define ELECTION_MS 2000u /* so long nobody may lead */
#define LIMITS 6u
#define LIMITS_PINNED 4u

static void quorum_begin(struct worker *w, const void *with)
{
	const struct quorum_with *q = with;

	if (q->first && sched_setscheduler(0, SCHED_RR, &(struct sched_param){ .sched_priority = 1 }))
		setpriority(PRIO_PROCESS, 0, -20);
	member_open(w, q->cluster, q->host);
}

static bool acquire_one(struct worker *w, const struct quorum_with *q, paxshm_session *s, paxshm_lock_handle **ret_lock)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	char key[MEMBER_KEY];

	member_fresh_key(w, "quorum", key);
	if (member_ref(w, s, key, ret_lock) < 0)
		return false;
	uint64_t before = member_applied(w, s);
	uint64_t start = worker_start_ns(w);
	struct paxshm_acquire how = member_options();
	how.flags = q->stamped ? PAXSHM_STAMPS : 0;
	int rc = paxshm_lock_acquire(*ret_lock, &how, &grant);
	uint64_t end = now_ns();
	if (rc < 0) {
		worker_fail(w, "acquire: %s", paxshm_strerror(rc));
		paxshm_lock_unref(*ret_lock);
		return false;
	}
	if (member_applied(w, s) <= before)
		worker_fail(w, "an acquire was granted without a round: the applied index stayed at %llu",
			    (unsigned long long)before);
	worker_saw(w, start, end);
	if (q->stamped)
		q->stamped(w, start, &grant, end);
	return true;
}

/* A moment may be between two leaders. */
static paxshm_session *await_part(struct worker *w, enum part part)
{
	paxshm_session *s = member_find(w, part);

	for (unsigned ms = 0; !s && w->own && ms < ELECTION_MS; ms += 10) {
		sleep_ns(10 * NS_PER_MS);
		s = member_find(w, part);
	}
	return s;
}

static void quorum_turn(struct worker *w, const void *with)
{
	const struct quorum_with *q = with;
	struct member *m = w->own;
	paxshm_session *s = await_part(w, q->part);
	paxshm_lock_handle *held[HELD];
	uint64_t errors = w->errors;

	if (!s) {
		if (m)
			worker_fail(w, "no host has this role now");
		return;
	}
	m->home = s;
	member_alone(w);
	while (w->errors == errors && worker_goes_on(w)) {
		unsigned n = 0;

		while (n < HELD && w->errors == errors && worker_goes_on(w) && acquire_one(w, q, s, &held[n]))
			n++;
		uint64_t from = now_ns();
		for (unsigned i = 0; i < n; i++)
			if (member_release(w, held[i]))
				paxshm_lock_unref(held[i]);
		member_rest(w, s, REST_MS);
		if (w->interval_ns) /* releasing all at once, and resting, was not the system's doing */
			w->next_start_ns += now_ns() - from;
	}
	member_look(w);
}

struct crew_plan quorum_plan(const char *name, const struct quorum_with *with)
{
	return (struct crew_plan){
		.name = name, .n = 1, .begin = quorum_begin, .turn = quorum_turn, .end = member_end, .with = with
	};
}

static const char *const part_names[] = {
	[PART_LEADER] = "leader", [PART_VOTER] = "voter", [PART_OBSERVER] = "observer"
};

static const char *const nobody[] = { [PART_LEADER] = "no agent on this machine leads",
				      [PART_VOTER] = "no other voter is on this machine",
				      [PART_OBSERVER] = "no observer is on this machine" };

/* Those parts that somebody plays, beside the limit. */
static void measure(struct bench *b, const enum part *parts, unsigned n_parts, bool tell_limits)
{
	struct crew_plan limits[LIMITS] = { floor_tcp(),
					    floor_memory(),
					    baseline_tcp(PLACE_AS_SAID),
					    baseline_futex(PLACE_ONE),
					    baseline_tcp(PLACE_TWO),
					    baseline_futex(PLACE_TWO) };
	const unsigned n_limits = crew_pins ? LIMITS_PINNED : LIMITS;
	struct series *all[LIMITS + 3];
	struct quorum_with with[3];
	unsigned n = 0;

	while (n < n_limits) {
		all[n] = series_new(&limits[n]);
		n++;
	}

	for (unsigned i = 0; i < n_parts; i++) {
		if (member_host(&b->cluster, parts[i]) < 0) {
			bench_left_out("quorum", part_names[parts[i]], nobody[parts[i]]);
			continue;
		}
		with[i] = (struct quorum_with){ .cluster = &b->cluster, .part = parts[i], .host = -1 };
		struct crew_plan plan = quorum_plan(part_names[parts[i]], &with[i]);
		plan.rate = b->rate;
		all[n++] = series_new(&plan);
	}
	series_measure(all, n, b->seconds, "quorum");
	struct beside one = { .name = "polling tcp + memory", .part = { all[0], all[1] } };
	for (unsigned i = n_limits; i < n; i++) {
		char metric[64];

		report_latency(&b->report, "quorum", all[i]->name, "us", all[i], &one);
		if (crew_pins)
			continue;
		struct beside two = { .name = "tcp + futex, two cores", .part = { all[4], all[5] } };
		snprintf(metric, sizeof(metric), "%s, two cores", all[i]->name);
		report_latency(&b->report, "quorum", metric, "us", all[i], &two);
	}
	for (unsigned i = 0; tell_limits && i < n_limits; i++)
		report_limit(&b->report, "us", all[i]);
	for (unsigned i = 0; i < n; i++)
		series_free(all[i]);
	for (unsigned i = 0; b->breakdown && i < n_parts; i++)
		if (member_host(&b->cluster, parts[i]) >= 0)
			breakdown(b, parts[i], part_names[parts[i]]);
}

static int run(struct bench *b)
{
	static const enum part parts[] = { PART_LEADER, PART_VOTER, PART_OBSERVER };

	if (!b->voters) {
		measure(b, parts, 3, true);
		return 0;
	}
	/* An observer is one more agent at work on this machine: it is there only when it is asked. */
	measure(b, parts, 2, true);
	int rc = bench_need(b, 1, "");
	if (rc == 0)
		measure(b, parts + 2, 1, false);
	return rc;
}

const struct bench_case case_quorum = {
	.name = "quorum",
	.what = "acquire a lock that the cluster must grant, on leader, voter and observer",
	.limit = "polling round trips by TCP and in shared memory",
	.paced = true,
	.run = run
};
