/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wait_report: what a waiting thread and its agent tell each other about deadlocks (docs/dev/design.md, "Deadlocks").
 *
 * A thread that has waited for a second takes a *place* of its session, and stores a new number in
 * session_rings.waits[place]. Then it repeats a REQUEST_EDGE: "I wait for this key, and hold these locks". The report
 * counts while the number is there. So the thread withdraws it with one store, which cannot fail or wait.
 *
 * Used by: lib/key/deadlock_watch.c, lib/locks/deadlock.c and the agent.
 */
#ifndef PAXSHM_SHM_SESSION_WAIT_REPORT_H
#define PAXSHM_SHM_SESSION_WAIT_REPORT_H

#include "shm/layout.h"

#define WAIT_NUMBER_MAX 0x7fffu
#define WAIT_HOLDS_MAX 32u
#define DEADLOCK_MEMBERS_MAX 64u

enum hold_kind {
	HOLD_CERTAIN,   /* only the waiting thread releases the lock */
	HOLD_BY_HANDLE, /* the thread acquired it, but another one may release it */
	HOLD_ENCLOSING, /* held by a paxctl lock whose command started the waiting process */
	HOLD_KINDS
};

struct wait_hold {
	uint64_t key_hash; /* enclosing_hash() */
	uint64_t token;    /* names the acquisition */
	uint32_t kind, spare;
};

/* The payload of a REQUEST_EDGE. It is sent only up to its last hold. */
struct wait_report {
	uint16_t place, number; /* number: 1 .. WAIT_NUMBER_MAX */
	uint16_t asks;          /* 1: the session has PAXSHM_DEADLOCKS */
	uint16_t n_holds;
	struct wait_hold holds[WAIT_HOLDS_MAX];
};

static inline size_t wait_report_len(const struct wait_report *r)
{
	return offsetof(struct wait_report, holds) + r->n_holds * sizeof(*r->holds);
}

/* What the agent stores in session_rings.verdicts[place] when it has logged a cycle for this wait. */
static inline uint16_t wait_verdict(uint16_t number, bool certain)
{
	return (uint16_t)((unsigned)number << 1 | certain);
}

/* One thread of a cycle. It waits for the key of the next member, and the last one for that of the first. The answer
 * to REQUEST_DEADLOCK is an array of these, in pieces of DEADLOCK_PIECE bytes. */
struct deadlock_member {
	uint64_t start, token;
	uint32_t pid;
	uint16_t host, session;
	char program[sizeof(((struct session_row *)0)->program)];
	uint8_t kind, held_mode, wanted_mode; /* enum hold_kind; LOCK_MODE_ */
	uint8_t key_len;                      /* of the lock that it holds */
	uint8_t key[KEY_MAX + 21];
};

#define DEADLOCK_PIECE sizeof(((struct ring_completion *)0)->piece)

static_assert(sizeof(struct deadlock_member) % DEADLOCK_PIECE == 0, "no piece spans two members");
static_assert(sizeof(struct wait_report) <= REQUEST_BYTES_MAX, "a request can carry it");

#endif
