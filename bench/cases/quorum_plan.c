/* SPDX-License-Identifier: Apache-2.0 */
/* quorum_plan: a process that acquires locks which the cluster must grant (quorum.h). */
#include <sched.h>
#include <string.h>
#include <sys/resource.h>

#include "bench/cases/quorum.h"
#include "bench/harness/client.h"
#include "bench/harness/sync.h"

#define REST_MS 50u
#define ELECTION_MS 2000u /* the cluster may lack a leader for this long */

static void quorum_begin(struct worker *w, const void *with)
{
	const struct quorum_with *q = with;

	if (q->first && sched_setscheduler(0, SCHED_RR, &(struct sched_param){ .sched_priority = 1 }))
		setpriority(PRIO_PROCESS, 0, -20);
	client_open(w, q->cluster, q->host);
}

static bool next_handle(struct worker *w, const struct quorum_with *q, paxshm_session *s, paxshm_lock_handle **ret_lock)
{
	static char key[KEY_BYTES];

	if (!q->same_key || !key[0])
		client_fresh_key(w, "quorum", key);
	if (!q->limit)
		return client_ref(w, s, key, ret_lock) == 0;
	int rc = paxshm_semaphore_ref(s, key, strlen(key), q->limit, ret_lock);

	if (rc < 0)
		worker_fail(w, "semaphore: %s", paxshm_strerror(rc));
	return rc == 0;
}

static bool acquire_one(struct worker *w, const struct quorum_with *q, paxshm_session *s, paxshm_lock_handle **ret_lock)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);

	if (!next_handle(w, q, s, ret_lock))
		return false;
	uint64_t before = client_applied(w, s);
	uint64_t start = worker_start_ns(w);
	struct paxshm_acquire how = client_options();
	how.flags = q->stamped ? PAXSHM_STAMPS : 0;
	int rc = paxshm_lock_acquire(*ret_lock, &how, &grant);
	uint64_t end = now_ns();
	if (rc < 0) {
		worker_fail(w, "acquire: %s", paxshm_strerror(rc));
		paxshm_lock_unref(*ret_lock);
		return false;
	}
	if (client_applied(w, s) <= before)
		worker_fail(w, "an acquire was granted without a round: the applied index stayed at %llu",
			    (unsigned long long)before);
	worker_record(w, start, end);
	if (q->stamped)
		q->stamped(w, start, &grant, end);
	return true;
}

/* Returns a session with a host of this role. It waits a while, because an election may be under way. */
static paxshm_session *await_role(struct worker *w, enum role role)
{
	paxshm_session *s = client_find(w, role);

	for (unsigned ms = 0; !s && w->own && ms < ELECTION_MS; ms += 10) {
		sleep_ns(10 * NS_PER_MS);
		s = client_find(w, role);
	}
	return s;
}

static void quorum_turn(struct worker *w, const void *with)
{
	const struct quorum_with *q = with;
	struct client *cl = w->own;
	paxshm_session *s = await_role(w, q->role);
	paxshm_lock_handle *held[QUORUM_HELD];
	uint64_t errors = w->errors;

	if (!s) {
		if (cl)
			worker_fail(w, "no host has this role now");
		return;
	}
	cl->home = s;
	client_pin_alone(w);
	while (w->errors == errors && worker_goes_on(w)) {
		unsigned n = 0;

		while (n < QUORUM_HELD && w->errors == errors && worker_goes_on(w) && acquire_one(w, q, s, &held[n]))
			n++;
		uint64_t from = now_ns();
		for (unsigned i = 0; i < n; i++)
			if (client_release(w, held[i]))
				paxshm_lock_unref(held[i]);
		client_await_idle(w, s, REST_MS);
		if (w->interval_ns) /* with --rate, postpone the next acquire by the time of the releases */
			w->next_start_ns += now_ns() - from;
	}
	client_check_agents(w);
}

struct group_plan quorum_plan(const char *name, const struct quorum_with *with)
{
	return (struct group_plan){
		.name = name, .n = 1, .begin = quorum_begin, .turn = quorum_turn, .end = client_end, .with = with
	};
}
