/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rates: how fast the counts of locks rise between two looks at all of them, and which locks are used most.
 *
 * Used by: top.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_RATES_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_RATES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "lib/paxshm.h"

/* One look: the counts of each lock that this host has or had. All zeros: none yet. */
struct counts {
	struct count *at; /* by series, once counts_sort() was called */
	size_t n, room;
	uint64_t taken_ns;
};

/* 0, -ENOMEM. Locks that this host never had have no counts here and are passed over. */
int counts_add(struct counts *c, const struct paxshm_lock_info *lock);
void counts_sort(struct counts *c);
bool counts_have(const struct counts *c, uint64_t series); /* sorted */
void counts_release(struct counts *c);

struct rate { /* a second */
	bool known;
	double acquired, handed, revoked;
};

/* Not known: this host had not had the lock at the look before, or its gate served another meanwhile. */
struct rate rate_since(const struct counts *before, const struct paxshm_lock_info *lock, uint64_t now_ns);

struct hot {
	char space[PAXSHM_NAME_BYTES];
	struct paxshm_lock_info lock;
	struct rate rate;
	struct paxshm_job job; /* of its holder; the caller fills it */
};

/* The hottest first, at most `max`: those acquired most often, then those for which most wait. Idle locks come last. */
struct hottest {
	struct hot *at;
	size_t n, max;
};

void hottest_add(struct hottest *h, const char *space, const struct paxshm_lock_info *lock, struct rate rate);

#endif
