/* SPDX-License-Identifier: Apache-2.0 */
/*
 * owner: a lock's holder, which is the process or host that has it, and its waiters, read from shared memory. The agent
 * is not asked and nothing is written.
 *
 * Memory that sessions can write is checked: a process gone mad can make an answer wrong, and no more.
 */
#ifndef PAXSHM_LIB_CORE_OWNER_H
#define PAXSHM_LIB_CORE_OWNER_H

#include "shm/gate/gate_read.h"
#include "shm/table/table.h"
#include "lib/core/session.h"

enum owner_seen {
	OWNER_NONE,  /* no process owns it; a host may have it as an idle lock */
	OWNER_KNOWN, /* a session of this host owns it */
	OWNER_HOST,  /* a host has it; the tables do not say which process */
	OWNER_MOVED, /* it changed meanwhile: read the row again. If that repeats, the host is giving the lock back */
};

/* Who owns an exclusive lock, by its row: *ret names the host by its number and, when KNOWN, the process. *ret_shown
 * describes the gate, if one of this host serves the lock. A shared lock is answered with HOST: see
 * who_from_holders(). */
enum owner_seen owner_read(const struct paxshm_session *s, const struct lock_value *value, struct paxshm_who *ret,
			   struct gate_shown *ret_shown);

/* ---- struct paxshm_who, from different sources ---- */

/* The process alone; false: there is no such session. / false: the session of the claim has ended. */
bool who_from_session(const struct paxshm_session *s, uint32_t slot, struct paxshm_who *ret);
bool who_from_claim(const struct paxshm_session *s, const struct claim_seen *claim, struct paxshm_who *ret);
void who_from_host(const struct paxshm_session *s, uint32_t host, struct paxshm_who *ret);
void who_from_answer(const struct paxshm_session *s, const struct ring_completion *answer, struct paxshm_who *ret);

/* The sessions of this host that share a lock or have a permit, as table_read_claims(). */
uint32_t sharers_here(const struct paxshm_session *s, const void *key, uint32_t len, struct claim_seen *ret,
		      uint32_t max);

/* One holder of a shared lock: the process of this host that has shared it longest, else another host. Nobody, if it
 * is idle on this host alone. Returns whether this host has the lock. */
bool who_from_holders(const struct paxshm_session *s, const void *key, uint32_t len, const struct table_wait *hosts,
		      uint32_t n_hosts, struct paxshm_who *ret);

/* ---- parts of an answer ---- */

void name_copy(char ret[PAXSHM_NAME_BYTES], const char *name);
void host_name(const struct paxshm_session *s, uint32_t host, char ret[PAXSHM_NAME_BYTES]); /* "": unknown */
/* 0: no host of the cluster is called so */
uint32_t host_by_name(const struct paxshm_session *s, const char *name, size_t len);

/* A time that a session wrote, or 0 if it lies in the future. The agent's clock in the tables saves reading one for
 * most. */
uint64_t since_checked_by_clock(uint64_t since_ns);
static inline uint64_t since_checked(const struct tables *t, uint64_t since_ns)
{
	return since_ns <= atom_load_relaxed(&t->clock_ns) ? since_ns : since_checked_by_clock(since_ns);
}

/* The caller's array. A program compiled with a later header has larger elements: hence the stride. */
struct answers {
	unsigned char *at;
	size_t stride, max, n; /* n: all, also those for which there was no room */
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

/* How many sessions of this host wait for a lock: in the queue of a gate, and of a key, whichever host has it. */
uint32_t waiters_at_gate(const struct paxshm_session *s, uint32_t gate);
uint32_t waiters_here(const struct paxshm_session *s, const void *key, uint32_t len);

#endif
