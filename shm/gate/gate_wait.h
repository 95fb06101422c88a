/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gate_wait: waits for a gate and releases it: the steps of gate.h with futex and clock. A waiter spins a little, then
 * sleeps on the bell of its record.
 *
 * A process that maps the arena can move a sleeper to another futex by FUTEX_CMP_REQUEUE, and then the wake is lost: so
 * nobody sleeps for longer than GATE_WAIT_NS without looking again.
 */
#ifndef PAXSHM_SHM_GATE_GATE_WAIT_H
#define PAXSHM_SHM_GATE_GATE_WAIT_H

#include "shm/gate/gate.h"

#define GATE_WAIT_NS 1000000000ull

struct gate_wait_limit {
	uint64_t deadline_ns;    /* absolute CLOCK_MONOTONIC; NEVER: none */
	const uint32_t *cancels; /* a change ends the wait; NULL: no cancel. The bell is rung after the change */
	uint32_t cancels_seen;
	const uint32_t *serial; /* in the gate's terms: changes when the gate serves another key; NULL: not checked */
	uint32_t serial_seen;
	bool *interrupted; /* becomes true, and ends the wait, when a signal handler has run; NULL: no signal ends it */
	uint64_t *slept_ns; /* if 0, it gets the time at which the thread first sleeps; NULL: not noted */
	/* when to return GATE_WAIT_LOOK; if 0, it is set at the first sleep. NULL: after each second */
	uint64_t *look_ns;
};

/* Returned by gate_wait() and gate_pass_on(), beside 0. */
/* the agent has this gate and must be told that somebody waits. gate_wait(): then call again */
#define GATE_WAIT_TELL 1
#define GATE_WAIT_LOOK 2 /* a second has passed: check the session, then call again */

/* Waits for a gate, or takes it if it is free. `p` as in gate.h, unchanged until this returns 0 or less:
 *   0            it is ours: (p->slot, p->count)
 *   -ETIMEDOUT, -ECANCELED, -EINTR   no longer waiting
 *   -ENOENT      the gate serves another key now; no longer waiting
 *   -EBUSY       the record may still be in an older queue: use another
 *   -ESTALE      this session counts as ended */
int gate_wait(const struct gate_view *v, struct gate_place *p, const struct gate_wait_limit *wait_limit);

/* Ends the wait between two calls of gate_wait(). Returns `why`, or 0 or -ESTALE as there. */
int gate_leave(const struct gate_view *v, struct gate_place *p, int why);

/* Ends an acquisition. 0; GATE_WAIT_TELL; -ESTALE: it was no longer ours. */
int gate_pass_on(const struct gate_view *v, uint32_t gate, uint32_t slot, uint32_t count);

/* Wakes the thread that waits with this record; async-signal-safe. */
void gate_ring(const struct gate_view *v, uint32_t record);

#endif
