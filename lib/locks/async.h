/* SPDX-License-Identifier: Apache-2.0 */
/*
 * async: acquires with PAXSHM_ASYNC. Each is an ordinary request to the agent, in a call slot for which no thread
 * waits. Its handle stays busy until paxshm_next_event() reports the outcome, exactly once.
 *
 *   UNSENT → SENT → (answered) → event      UNSENT: the request ring has no room yet
 *                   (answered) → UNSENT     the grant was lost before the program saw it: ask again
 *                   (answered) ⇄ PARKED     the host is suspended: the grant waits for the lease
 *
 * The lock of a file goes through these stages for each of its keys, and is PARKED during its pauses (file_sequence.h).
 *
 * Nothing here waits for the agent, except async_close(). The descriptor of paxshm_fd() wakes the program: the agent
 * sends SOCKET_LOOK once for each time that the library sets session_rings.watch, and the timer covers deadlines and
 * an agent that hangs or dies.
 *
 * Used by: lock.c, events.c and open.c.
 */
#ifndef PAXSHM_LIB_LOCKS_ASYNC_H
#define PAXSHM_LIB_LOCKS_ASYNC_H

#include "lib/key/handle.h"
#include "lib/session/call.h"

enum async_stage : uint8_t {
	ASYNC_UNSENT,
	ASYNC_SENT,
	ASYNC_PARKED,
	ASYNC_DUE, /* in calls.answered without a new answer */
};

struct async_acquire {
	struct paxshm_lock_handle *handle; /* NULL if the slot has no asynchronous acquire */
	struct paxshm_acquire how;         /* its mode is never 0 */
	uint64_t due_ns;   /* the deadline; after a withdrawal, the time by which the agent must answer */
	uint64_t pause_ns; /* it stays PARKED at least until this time */
	int32_t withdrawn; /* 0, -ETIMEDOUT or -ECANCELED */
	enum async_stage stage;
	bool in_outbox;
	struct wait_notice notice;
};

struct async_acquires {     /* under the session's mutex */
	uint32_t count;     /* atomic: acquires whose event is not yet taken */
	uint32_t owes_wake; /* atomic: session_wake_agent_if_idle() has announced requests, but let the agent sleep */
	bool armed;         /* the agent will send SOCKET_LOOK for the next answer, or the socket holds one */
	uint64_t timer_ns;  /* the descriptor becomes readable no later than this; 0 if unknown */
	uint64_t active_ns; /* when the last acquire began; 0: none ever did */
	uint64_t probe_ns;  /* when to check next that the agent does not hang */
	struct agent_seen agent;
	bool agent_hangs;
	struct slot_queue outbox; /* slots that must send their ACQUIRE (if UNSENT) or their CANCEL (if SENT) */
	struct async_acquire acquires[RING_CALLS]; /* by call slot */
};

/* Starts an acquire on a busy handle. Returns -EINPROGRESS on success, after which the caller must not touch the
 * handle; otherwise -ENOSPC or -ENOTCONN. */
int async_begin(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, uint32_t mode);

/* Withdraws all acquires, and gives their grants back so that the next holder still learns of a death. Waits for the
 * agent until the deadline. No other thread uses the session. */
void async_close(struct paxshm_session *s, uint64_t deadline_ns);

/* ---- the caller holds the mutex ---- */

/* Call this after reading the session's socket. It acts on deadlines, and asks the agent for the next SOCKET_LOOK.
 * Returns the time at which to call it again at the latest (CLOCK_MONOTONIC), or NEVER. */
uint64_t async_tend(struct paxshm_session *s);

enum async_outcome { ASYNC_NONE, ASYNC_EVENT, ASYNC_FATAL /* an event, and PAXSHM_FAIL applies */ };

/* Ends an acquire that the agent has answered, and fills in its event. It usually makes no system call. For the lock
 * of a file, this and the next function release the mutex meanwhile. */
enum async_outcome async_next_answered(struct paxshm_session *s, struct paxshm_event *event);

/* Ends an acquire that gets no answer, because the session has ended or the agent is silent. */
enum async_outcome async_next_unanswered(struct paxshm_session *s, struct paxshm_event *event);

#endif
