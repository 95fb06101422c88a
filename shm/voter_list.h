/* SPDX-License-Identifier: Apache-2.0 */
/* voter_list: the agreed voters; all other hosts are observers (tools/paxshmd/agent/replication/voters/voters.c).
 * Pure. */
#ifndef PAXSHM_SHM_VOTER_LIST_H
#define PAXSHM_SHM_VOTER_LIST_H

#include "lib/base/base.h"
#include "shm/layout.h"

#define VOTERS_MAX 7u
#define VOTERS_ANEW UINT64_MAX /* the version of a proposed list that is the first of its era */

struct voter_list {
	uint64_t version; /* the slot of the log that has it; 0: it is that of the bootstrap */
	uint64_t added;   /* nonce of the agent state that this list adds as a voter; 0: none */
	uint32_t n;
	uint16_t voters[VOTERS_MAX]; /* in rising order */
	uint16_t spare;
	uint32_t spare_word;
};
static_assert(sizeof(struct voter_list) == 40, "no gaps: it is compared and hashed as bytes");

static inline int voter_list_place(const struct voter_list *l, uint16_t host)
{
	for (uint32_t i = 0; i < l->n; i++)
		if (l->voters[i] == host)
			return (int)i;
	return -1;
}

/* Adds the host, or removes it if it is there. There must be room for it. */
static inline void voter_list_toggle(struct voter_list *l, uint16_t host)
{
	int place = voter_list_place(l, host);
	uint32_t i;

	if (place >= 0) {
		l->n--;
		for (i = (uint32_t)place; i < l->n; i++)
			l->voters[i] = l->voters[i + 1];
		l->voters[i] = 0;
		return;
	}
	for (i = l->n++; i && l->voters[i - 1] > host; i--)
		l->voters[i] = l->voters[i - 1];
	l->voters[i] = host;
}

/* Validates a list from a peer or from disk. An empty list is invalid. */
static inline bool voter_list_valid(const struct voter_list *l)
{
	for (uint32_t i = 0; i < l->n && i < VOTERS_MAX; i++)
		if (!l->voters[i] || l->voters[i] >= HOSTS_MAX || (i && l->voters[i] <= l->voters[i - 1]))
			return false;
	return l->n >= 1 && l->n <= VOTERS_MAX;
}

static inline void voter_list_put(struct writer *w, const struct voter_list *l)
{
	put_u64(w, l->version);
	put_u64(w, l->added);
	put_u8(w, (uint8_t)l->n);
	for (uint32_t i = 0; i < l->n; i++)
		put_u16(w, l->voters[i]);
}

/* False: that is no list. */
static inline bool voter_list_get(struct reader *r, struct voter_list *ret)
{
	*ret = (struct voter_list){ 0 };
	ret->version = get_u64(r);
	ret->added = get_u64(r);
	ret->n = get_u8(r);
	for (uint32_t i = 0; i < ret->n && i < VOTERS_MAX; i++)
		ret->voters[i] = get_u16(r);
	return r->ok && voter_list_valid(ret);
}

#endif
