/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/key/timing.h"
#include "lib/session/absent.h"

#include "lib/file/file_key.h"
#include "lib/session/session.h"
#include "shm/gate/arena.h"

#define NS_PER_US 1000u

/* These bounds are part of the shared layout, because all programs on a host count in the same buckets. */
static const uint64_t bounds_us[HISTOGRAM_BUCKETS] = { 30,      100,      300,       1000,       3000,
						       10000,   30000,    100000,    300000,     1000000,
						       3000000, 10000000, 100000000, 1000000000, NEVER };

static_assert(PAXSHM_BUCKETS == HISTOGRAM_BUCKETS, "programs see every bucket");

/* ---- counting ---- */

static bool has_exclusive_holder_here(const struct paxshm_session *s, const struct lock_value *value)
{
	uint32_t owner = value->gate ? gate_owner(gate_load_word(&s->view, value->gate)) : 0;

	return owner && owner != GATE_AGENT;
}

/* Returns whether the acquire need not wait for a holder. For a reader that includes a lock that others only share, and
 * one that is delegated exclusively to this host but has no exclusive holder. */
static bool is_free(const struct paxshm_lock_handle *l, uint32_t mode)
{
	struct lock_value value;
	int rc = table_read(l->session->tables, l->key, l->key_len, &value);

	if (rc != 1)
		return rc == 0;
	if (!value.delegation)
		return true;
	if (mode != PAXSHM_PR || value.waiting)
		return false;
	return lock_value_fits(&value, (struct lock_access){ (uint8_t)mode, l->limit }) ||
	       (value.host == l->session->host && !has_exclusive_holder_here(l->session, &value));
}

void timing_before_request(struct paxshm_lock_handle *l, uint32_t mode)
{
	if (l->is_name || l->timing.since_ns)
		return;
	l->timing.cold = is_free(l, mode);
	l->timing.since_ns = sys_now_ns();
}

static void histogram_add(struct histogram_words *h, uint64_t us, unsigned acquires)
{
	unsigned i = 0;

	while (us > bounds_us[i])
		i++;
	atom_add_relaxed(&h->buckets[i], acquires);
	atom_add_relaxed(&h->sum_us, us);
}

/* A file's second key adds its time to the acquire of the first, and is no acquire of its own. */
void timing_end(struct paxshm_lock_handle *l, int rc)
{
	struct histograms *all = arena_histograms(l->session->arena, l->session->tables);

	if (rc == 0 || wait_limit_ended(rc))
		histogram_add(l->timing.cold ? &all->cold : &all->wait,
			      (sys_now_ns() - l->timing.since_ns + NS_PER_US / 2) / NS_PER_US,
			      !key_is_of_place(l->key, l->key_len));
	l->timing = (struct timing){ 0 };
}

/* ---- reading ---- */

/* The count is the sum of the buckets as they were read, so the result is a histogram even while others add. */
static void histogram_read(const struct histogram_words *h, struct paxshm_histogram *ret)
{
	uint64_t count = 0;

	for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++) {
		count += atom_load_relaxed(&h->buckets[i]);
		ret->buckets[i] = count;
	}
	ret->count = count;
	ret->sum_us = atom_load_relaxed(&h->sum_us);
}

int paxshm_timings(paxshm_session *s, struct paxshm_timings *ret_timings)
{
	s = absent_follow(s);
	int rc = session_check(s);

	if (rc)
		return rc;
	if (!ret_timings || ret_timings->size < sizeof(*ret_timings))
		return -EINVAL;
	if (session_poll_ended(s))
		return -ENOTCONN;
	const struct histograms *all = arena_histograms(s->arena, s->tables);

	*ret_timings = (struct paxshm_timings){ .size = sizeof(*ret_timings) };
	memcpy(ret_timings->bounds_us, bounds_us, sizeof(bounds_us));
	histogram_read(&all->cold, &ret_timings->cold);
	histogram_read(&all->wait, &ret_timings->wait);
	return 0;
}
