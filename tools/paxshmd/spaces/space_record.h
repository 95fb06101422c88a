/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_record: what the voters of a site remember of one space, for as long as the site exists.
 *
 * Pure.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_SPACE_RECORD_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_SPACE_RECORD_H

#include <stdint.h>

#define SPACE_RECORDS_MAX 65536u /* spaces that ever existed, also closed and removed ones */
/* The ballot of a removal that a majority has recorded. Its era is at least the last one of the space. */
#define SPACE_BALLOT_FINAL UINT64_MAX

struct space_record {
	uint64_t space;      /* its id: spaces/config/space.h */
	uint64_t ballot;     /* of the site's leader that made the record; 0: release 0.2.0 created the space */
	uint32_t generation; /* 1: as created; each removal, resize and later creation takes the next one */
	uint32_t locks;      /* 0: the space is removed */
	uint32_t era;        /* the latest era in which voters may have voted; merging takes the maximum */
};

/* Whether record `a` supersedes record `b` of the same space. */
static inline bool space_record_is_newer(const struct space_record *a, const struct space_record *b)
{
	return a->generation != b->generation ? a->generation > b->generation : a->ballot > b->ballot;
}

/* Whether a space that runs under one of the two records may continue under the other. */
static inline bool space_record_same_generation(const struct space_record *a, const struct space_record *b)
{
	return a->generation == b->generation && a->locks == b->locks;
}

/* Whether record `r` ends the running space that has this generation and size. */
static inline bool space_record_ends(const struct space_record *r, uint32_t generation, uint32_t locks)
{
	return r->generation != generation ? r->generation > generation : r->locks != locks;
}

static inline struct space_record space_record_merge(const struct space_record *new, const struct space_record *old)
{
	struct space_record merged = space_record_is_newer(new, old) ? *new : *old;

	merged.era = new->era > old->era ? new->era : old->era;
	return merged;
}

#endif
