/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/common/name_cache.h"

#include <errno.h>
#include <sched.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/clock.h"
#include "lib/process/thread.h"

struct name_lookup {
	struct name_lookup *next;
	const struct name_cache *cache;
	struct name_question question;
	uint64_t begun_ns;
	bool runs, is_read;
	sem_t done; /* The thread owns the members below until it posts this. */
	struct name_answer answer;
	uint64_t until_ns;
};

static void *run(void *context)
{
	struct name_lookup *l = context;
	const struct name_question *q = &l->question;
	struct name_answer *a = &l->answer;

	sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){ 0 }); /* the agent may be a real-time process */
	if (!q->user[0])
		a->result = name_service_name(q->id, q->is_group, a->name);
	else if ((a->uid = name_service_uid(q->user)) == NAME_SERVICE_NO_ID)
		a->result = -ENOENT;
	l->until_ns = clock_ns(CLOCK_MONOTONIC) + (a->result ? l->cache->failed_ns : l->cache->found_ns);
	sem_post(&l->done);
	return NULL;
}

/* Also notes which lookups have ended, up to the one that it finds. */
static struct name_lookup *find(const struct name_cache *c, const struct name_question *q, uint64_t now_ns)
{
	for (struct name_lookup *l = c->lookups; l; l = l->next) {
		l->runs = l->runs && sem_trywait(&l->done) != 0;
		if (l->question.id == q->id && l->question.is_group == q->is_group &&
		    !strcmp(l->question.user, q->user) && (l->runs || now_ns < l->until_ns))
			return l;
	}
	return NULL;
}

static bool is_busy(const struct name_lookup *l, uint64_t now_ns)
{
	return l->runs || (l->cache->keeps_unread && !l->is_read && now_ns < l->until_ns);
}

static bool is_late(const struct name_lookup *l, uint64_t now_ns)
{
	return l->runs && now_ns > l->begun_ns + l->cache->late_ns;
}

/* Returns whether the lookups for which `counts` is true keep this caller from starting another. */
static bool is_full(const struct name_cache *c, uint32_t caller, uint64_t now_ns,
		    bool (*counts)(const struct name_lookup *l, uint64_t now_ns))
{
	unsigned all = 0, own = 0;

	for (const struct name_lookup *l = c->lookups; l; l = l->next) {
		all += counts(l, now_ns);
		own += counts(l, now_ns) && l->question.caller == caller;
	}
	return all >= c->busy_max || own >= c->busy_of_caller_max;
}

/* Returns NULL if there is no memory or thread for the lookup. */
static struct name_lookup *begin(struct name_cache *c, const struct name_question *q, uint64_t now_ns)
{
	struct name_lookup *l = NULL;
	unsigned count = 0;

	for (struct name_lookup *other = c->lookups; other; other = other->next, count++)
		if (!is_busy(other, now_ns) && (!l || other->until_ns < l->until_ns))
			l = other;
	if (count < c->capacity && (l = malloc(sizeof(*l)))) {
		l->next = c->lookups;
		c->lookups = l;
	}
	if (!l)
		return NULL;
	*l = (struct name_lookup){ .next = l->next, .cache = c, .question = *q, .begun_ns = now_ns };
	sem_init(&l->done, 0, 0);
	l->runs = thread_start(run, l) == 0;
	return l->runs ? l : NULL;
}

static void await(struct name_cache *c, struct name_lookup *l)
{
	uint64_t began_ns = clock_ns(CLOCK_MONOTONIC);
	struct timespec until = timespec_of(clock_ns(CLOCK_REALTIME) + c->wait_ns);

	l->runs = TEMP_FAILURE_RETRY(sem_timedwait(&l->done, &until)) != 0;
	uint64_t spent_ns = clock_ns(CLOCK_MONOTONIC) - began_ns;

	c->wait_ns -= l->runs ? c->wait_ns : MIN(spent_ns, c->wait_ns - 1); /* only a timeout leaves 0 */
}

int name_cache_ask(struct name_cache *c, const struct name_question *q, uint64_t now_ns, const struct name_answer **ret)
{
	struct name_lookup *l = find(c, q, now_ns);

	if (!l && !is_full(c, q->caller, now_ns, is_busy))
		l = begin(c, q, now_ns);
	if (!l)
		return is_full(c, q->caller, now_ns, is_late) ? -ETIMEDOUT : -EAGAIN;
	if (l->runs && c->wait_ns)
		await(c, l);
	if (l->runs)
		return is_late(l, now_ns) ? -ETIMEDOUT : -EAGAIN;
	l->is_read = true;
	*ret = &l->answer;
	return 0;
}
