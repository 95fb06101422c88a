/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rates: how fast the counters of locks rise between two samples, and which locks are used most.
 *
 * Used by: top.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_RATES_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_RATES_H

#include <stddef.h>
#include <stdint.h>

#include "lib/paxshm.h"

/* One sample: the counters of each lock that this host has or had. All zero means that there is no sample yet. */
struct counts {
	struct count *at; /* by series, once counts_sort() was called */
	size_t n, room;
	uint64_t taken_ns;
};

/* Adds a lock's counters, unless this host has never had the lock and so has none. Returns 0 or -ENOMEM. */
int counts_add(struct counts *c, const struct paxshm_lock_info *lock);
void counts_sort(struct counts *c);
bool counts_have(const struct counts *c, uint64_t series); /* `c` must be sorted */
void counts_release(struct counts *c);

struct rate { /* events per second */
	bool known;
	double acquired, handed, revoked;
};

/* Returns a lock's rates since the sample `before`. They are unknown if this host had no counters for the lock then, or
 * if its gate was used for another lock in between. */
struct rate rate_since(const struct counts *before, const struct paxshm_lock_info *lock, uint64_t now_ns);

struct hot {
	char space[PAXSHM_NAME_BYTES];
	struct paxshm_lock_info lock;
	struct rate rate;
	struct paxshm_job job; /* of its holder; the caller fills it */
};

/* The `max` busiest locks, ordered by their rate of acquisitions and then by their waiters. Idle locks come last. */
struct hottest {
	struct hot *at;
	size_t n, max;
};

void hottest_add(struct hottest *h, const char *space, const struct paxshm_lock_info *lock, struct rate rate);

#endif
