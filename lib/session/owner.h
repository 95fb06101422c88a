/* SPDX-License-Identifier: Apache-2.0 */
/*
 * owner: reads a lock's holder, which is a process or a host, and its waiters from shared memory. It does not ask the
 * agent and writes nothing.
 *
 * Memory that sessions can write is validated, so a misbehaving process can at worst make an answer wrong.
 */
#ifndef PAXSHM_LIB_SESSION_OWNER_H
#define PAXSHM_LIB_SESSION_OWNER_H

#include "lib/session/session.h"
#include "shm/gate/gate_read.h"
#include "shm/gate/gate_share.h"
#include "shm/table/table.h"

enum owner_seen {
	OWNER_NONE,  /* no process owns it; a host may have it as an idle lock */
	OWNER_KNOWN, /* a session of this host owns it */
	OWNER_HOST,  /* a host has it; the tables do not say which process */
	OWNER_MOVED, /* it changed meanwhile: read the row again. If that repeats, the host is giving the lock back */
};

/* Finds the holder of an exclusive lock from its lock entry. *ret gets the host's id and, for OWNER_KNOWN, the process.
 * *ret_shown describes the gate if this host has one for the lock. A shared lock yields OWNER_HOST; use
 * who_from_holders() for it. */
enum owner_seen owner_read(const struct paxshm_session *s, const struct lock_value *value, struct paxshm_who *ret,
			   struct gate_shown *ret_shown);

/* ---- struct paxshm_who, from different sources ---- */

/* who_from_session() fills in only the fields of the process, and who_from_claim() also the host and the time. Both
 * return false if the session no longer exists. */
bool who_from_session(const struct paxshm_session *s, uint32_t slot, struct paxshm_who *ret);
bool who_from_claim(const struct paxshm_session *s, const struct claim_seen *claim, struct paxshm_who *ret);
void who_from_host(const struct paxshm_session *s, uint32_t host, struct paxshm_who *ret);
void who_from_answer(const struct paxshm_session *s, const struct ring_completion *answer, struct paxshm_who *ret);

/* The sessions of this host that share a lock or have a permit, as table_read_claims(). It is inline, because a pool's
 * member calls it too, and cannot link to the library's internals. */
static inline uint32_t sharers_here(const struct paxshm_session *s, const void *key, uint32_t len,
				    struct claim_seen *ret, uint32_t max)
{
	uint32_t n = table_read_claims(s->tables, key, len, CLAIM_SHOWN_SHARES, ret, max);
	int gate = table_read_own_gate(s->tables, key, len);

	for (struct share_reader at = { 0 }; gate > 0 && share_next_reader(&s->view, (uint32_t)gate, &at); n++) {
		struct claim_seen reader = { .slot = at.slot,
					     .shown = CLAIM_SHOWN_SHARES,
					     .mode = LOCK_MODE_PR,
					     .since_ns = at.token ? at.since_ns : NEVER };

		claims_insert(ret, n, max, &reader);
	}
	return n;
}

/* Picks one holder of a shared lock: the process of this host that has shared it longest, or else another host. *ret
 * names nobody if the lock is idle on this host and no other has it. Returns whether this host has the lock. */
bool who_from_holders(const struct paxshm_session *s, const void *key, uint32_t len, const struct table_wait *hosts,
		      uint32_t n_hosts, struct paxshm_who *ret);

/* ---- parts of an answer ---- */

void name_copy(char ret[PAXSHM_NAME_BYTES], const char *name);
/* Copies the name of a host, or "" if it is unknown. */
void host_name(const struct paxshm_session *s, uint32_t host, char ret[PAXSHM_NAME_BYTES]);
/* Returns the id of the host with this name, or 0 if there is none. */
uint32_t host_by_name(const struct paxshm_session *s, const char *name, size_t len);

/* Validates a time that a session wrote: returns it, or 0 if it lies in the future. Comparing with the agent's
 * published clock first usually saves reading a clock. */
uint64_t since_checked_by_clock(uint64_t since_ns);
static inline uint64_t since_checked(const struct tables *t, uint64_t since_ns)
{
	return since_ns <= atom_load_relaxed(&t->clock_ns) ? since_ns : since_checked_by_clock(since_ns);
}

/* The caller's result array. It has a stride, because a program compiled with a later header has larger elements. */
struct answers {
	unsigned char *at;
	size_t stride, max, n; /* `n` also counts the results for which there was no room */
};

static inline void answers_add(struct answers *a, const void *answer, size_t size)
{
	if (a->n < a->max)
		memcpy(a->at + a->stride * a->n, answer, size);
	a->n++;
}

static inline size_t answers_room(const struct answers *a)
{
	return a->n < a->max ? a->max - a->n : 0;
}

/* Count the sessions of this host that wait: in the queue of one gate, or in any way for a key, whichever host has the
 * lock. */
uint32_t waiters_at_gate(const struct paxshm_session *s, uint32_t gate);
uint32_t waiters_here(const struct paxshm_session *s, const void *key, uint32_t len);

#endif
