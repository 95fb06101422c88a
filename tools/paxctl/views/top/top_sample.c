/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/top/top_sample.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "lib/base/base.h"
#include "lib/job/cluster_kind.h"

#define LOOKS_AGAIN 20u /* the milliseconds that top waits in each space for locks that move between hosts */

/* ---- the locks of one space ---- */

static bool is_in(const struct hot *hot, const paxshm_session *s)
{
	return strcmp(hot->space, paxshm_space(s)) == 0;
}

/* Whether top shows a lock: this host holds it, has a waiter for it, or has acquired it since the previous sample. In a
 * pool, top is usually a host of its own without any lock, so the locks of all jobs count. */
static bool concerns(const struct paxshm_lock_info *lock, const struct rate *rate, const struct paxshm_status *here)
{
	if (lock->owner.host_id && cluster_kind(here->cluster) == CLUSTER_OF_POOL)
		return true;
	return lock->owner.host_id == here->host_id || lock->waiters || rate->acquired > 0;
}

static bool is_shown(const struct hottest *h, const struct hot *hot)
{
	for (const struct hot *shown = h->at; shown < h->at + h->n; shown++)
		if (shown->lock.key_len == hot->lock.key_len &&
		    memcmp(shown->lock.key, hot->lock.key, hot->lock.key_len) == 0 &&
		    strcmp(shown->space, hot->space) == 0)
			return true;
	return false;
}

/* Looks again for locks that were busy in the previous sample and are missing now. A lock that hosts contend for is
 * briefly in no table while it moves between them. */
static int look_again(paxshm_session *s, const struct counts *before, struct counts *now, struct sample *sample)
{
	const struct timespec pause = { .tv_nsec = 1000000 };
	unsigned looks = LOOKS_AGAIN;
	int rc = 0;

	for (size_t i = 0; i < sample->last.n && looks && rc >= 0; i++) {
		const struct hot *was = &sample->last.at[i];
		struct paxshm_lock_info lock = PAXSHM_INIT(lock);

		if (!is_in(was, s) || !was->lock.series || (was->rate.known && !was->rate.acquired) ||
		    counts_have(now, was->lock.series) || is_shown(&sample->hottest, was))
			continue;
		while (!lock.series && looks-- > 1) {
			nanosleep(&pause, NULL);
			rc = paxshm_look(s, was->lock.key, was->lock.key_len, &lock);
			if (rc < 0 && rc != -ESRCH)
				return rc;
		}
		if (!lock.series)
			return 0;
		hottest_add(&sample->hottest, paxshm_space(s), &lock, rate_since(before, &lock, now->taken_ns));
		rc = counts_add(now, &lock);
		counts_sort(now);
	}
	return rc;
}

/* Scans all locks and adds the busiest to the sample. *ret_now gets their counters, as the next sample's baseline. */
static int look(paxshm_session *s, const struct paxshm_status *here, const struct counts *before,
		struct counts *ret_now, struct sample *sample)
{
	struct paxshm_lock_info lock = PAXSHM_INIT(lock);
	struct counts now = { .taken_ns = paxshm_deadline_ms(0) };
	uint32_t cursor = 0;
	int rc;

	while ((rc = paxshm_next_lock(s, &cursor, &lock)) > 0) {
		struct rate rate = rate_since(before, &lock, now.taken_ns);

		if (concerns(&lock, &rate, here))
			hottest_add(&sample->hottest, paxshm_space(s), &lock, rate);
		rc = counts_add(&now, &lock);
		if (rc < 0)
			break;
	}
	counts_sort(&now);
	if (rc == 0)
		rc = look_again(s, before, &now, sample);
	if (rc < 0) {
		counts_release(&now);
		return rc;
	}
	*ret_now = now;
	return 0;
}

static const struct baseline *find_baseline(const struct baselines *baselines, const char *space)
{
	static const struct baseline none;

	for (unsigned i = 0; i < baselines->n; i++)
		if (strcmp(baselines->at[i].space, space) == 0)
			return &baselines->at[i];
	return &none;
}

static void add_status(struct paxshm_status *sum, const struct paxshm_status *st)
{
	if (!sum->size) {
		*sum = *st;
		return;
	}
	sum->locks += st->locks;
	sum->sessions += st->sessions;
	sum->quorum = sum->quorum && st->quorum;
	sum->lease_until_ns = MIN(sum->lease_until_ns, st->lease_until_ns);
}

static int add_space(paxshm_session *s, void *context)
{
	struct sample *sample = context;
	const struct baseline *before = find_baseline(&sample->before, paxshm_space(s));
	struct baseline *now = &sample->baselines.at[sample->baselines.n];
	struct paxshm_status status = PAXSHM_INIT(status);
	int rc = paxshm_status(s, 0, &status);

	if (rc == 0)
		rc = top_names_add(s, status.host_id, &sample->names);
	if (rc == 0)
		rc = look(s, &status, &before->counts, &now->counts, sample);
	if (rc < 0)
		return rc;
	memcpy(now->space, status.space, sizeof(now->space));
	now->revocations = status.revocations;
	sample->baselines.n++;
	if (*before->space && status.revocations > before->revocations) /* a space that has restarted counts from 0 */
		sample->revocations += status.revocations - before->revocations;
	add_status(&sample->status, &status);
	return 0;
}

/* Finds the holder's job, and the holders of a semaphore. That asks other hosts, so it is done only for the locks in
 * the sample. */
static int find_holders(paxshm_session *s, void *context)
{
	struct sample *sample = context;

	for (size_t i = 0; i < sample->hottest.n; i++) {
		struct hot *hot = &sample->hottest.at[i];

		if (!is_in(hot, s))
			continue;
		hot->job = job_find_holder(s, &hot->lock);
		if (hot->lock.limit)
			/* On failure, only the number of holders is shown. */
			(void)people_find_sharers(s, &hot->lock, &sample->permits[i]);
	}
	return 0;
}

/* ---- the sample ---- */

static void baselines_release(struct baselines *baselines)
{
	for (unsigned i = 0; i < baselines->n; i++)
		counts_release(&baselines->at[i].counts);
	free(baselines->at);
	*baselines = (struct baselines){ 0 };
}

static void forget_permits(struct sample *sample)
{
	for (size_t i = 0; i < SHOWN_MAX; i++) {
		free(sample->permits[i].at);
		sample->permits[i] = (struct people){ 0 };
	}
}

/* Empties the sample, and keeps what the new one is compared with. */
static int begin(struct sample *sample, unsigned spaces)
{
	struct baseline *room = calloc(spaces + 1, sizeof(*room));
	struct hottest last = sample->hottest;
	uint64_t now_ns = paxshm_deadline_ms(0);

	if (!room)
		return -ENOMEM;
	baselines_release(&sample->before);
	sample->before = sample->baselines;
	sample->baselines = (struct baselines){ .at = room };
	sample->hottest = (struct hottest){ .at = sample->last.at, .max = last.max };
	sample->last = last;
	sample->names.n = 0;
	sample->status = (struct paxshm_status){ 0 };
	sample->revocations = 0;
	sample->interval_ns = sample->taken_ns ? now_ns - sample->taken_ns : 0;
	sample->taken_ns = now_ns;
	forget_permits(sample);
	job_view_begin();
	return 0;
}

int sample_take(struct sample *sample, paxshm_session *s)
{
	int rc = begin(sample, 1);

	if (rc == 0)
		rc = add_space(s, sample);
	return rc ? rc : find_holders(s, sample);
}

static bool has_lock_of(const struct hottest *h, const char *space)
{
	for (size_t i = 0; i < h->n; i++)
		if (strcmp(h->at[i].space, space) == 0)
			return true;
	return false;
}

int sample_take_all(struct sample *sample, const struct common *common)
{
	struct space_survey *all = &sample->all;

	space_survey_release(all);
	int rc = space_survey_take_at_least_one(all, common, NULL);

	if (rc == 0)
		rc = begin(sample, all->n);
	if (rc < 0)
		return rc;
	all_spaces_enter(all, common, add_space, sample);
	for (unsigned i = 0; i < all->n; i++) {
		job_view_enter_space();
		if (has_lock_of(&sample->hottest, all->spaces[i].info.name))
			space_enter(&all->spaces[i], common, find_holders, sample);
	}
	return 0;
}

int sample_init(struct sample *sample)
{
	*sample = (struct sample){
		.hottest.at = calloc(SHOWN_MAX, sizeof(*sample->hottest.at)),
		.last.at = calloc(SHOWN_MAX, sizeof(*sample->last.at)),
		.names.at = calloc(SHOWN_MAX / NAMES_SHARE, sizeof(*sample->names.at)),
	};
	return sample->hottest.at && sample->last.at && sample->names.at ? 0 : -ENOMEM;
}

void sample_release(struct sample *sample)
{
	forget_permits(sample);
	baselines_release(&sample->baselines);
	baselines_release(&sample->before);
	space_survey_release(&sample->all);
	free(sample->hottest.at);
	free(sample->last.at);
	free(sample->names.at);
}
