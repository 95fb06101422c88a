/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gate_read: who owns a gate and who waits for it, for programs that only look. Writes nothing and waits for nobody;
 * bounded, whatever is in the arena.
 *
 * The owner is consistent: the word is compared before and after all else was read, and while (owner, count) owns the
 * gate neither the terms nor the session's row change. The queue is not a snapshot: each waiter was in it at some
 * instant of the call.
 */
#ifndef PAXSHM_SHM_GATE_GATE_READ_H
#define PAXSHM_SHM_GATE_GATE_READ_H

#include "shm/gate/gate.h"
#include "shm/token.h"

struct gate_shown {
	uint32_t owner, count, flags; /* of the word */
	bool queued;                  /* somebody may wait */
	uint64_t token;               /* of the owner's acquisition; 0: no owner, or the terms do not cover it */
	uint64_t since_ns;            /* as the owner wrote it; for a moment still the previous owner's */
};

/*
 * Reads the owner of a gate into *ret, and returns 1. Returns 0 if the gate does not serve this delegation, or -EAGAIN
 * if it changed meanwhile; the caller then reads the lock's row again, too.
 */
int gate_read(const struct gate_view *v, uint32_t gate, uint64_t delegation, struct gate_shown *ret);

/* Statistics of the key that the gate serves, or served last. */
struct gate_counts {
	uint64_t series; /* counts with the same series can be compared */
	uint64_t handed, revoked;
	uint32_t acquired;
};
struct gate_counts gate_read_counts(const struct gate_view *v, uint32_t gate); /* all zero: there is no such gate */

/* Whether the owner shown still owns the gate: to be called after its session's row was read. */
bool gate_read_holds(const struct gate_view *v, uint32_t gate, const struct gate_shown *shown);

struct gate_waiter {
	uint32_t record, slot; /* slot: its session */
	uint64_t since_ns;     /* as its session wrote it */
	uint64_t state;        /* of the record */
};

/* *ret_waiting: how many wait; ret[]: the oldest of them, the oldest first, at most `max`. Returns how many were
 * written. Of a broken queue it shows the part up to the damage. */
uint32_t gate_read_queue(const struct gate_view *v, uint32_t gate, struct gate_waiter *ret, uint32_t max,
			 uint32_t *ret_waiting);

/* Whether it still waits: to be called after its session's row was read. */
bool gate_still_waits(const struct gate_view *v, const struct gate_waiter *waiter);

#endif
