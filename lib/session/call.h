/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call: requests to the agent and its answers, through the session's rings. The caller does not hold the session's
 * mutex, except in call_post() and where stated.
 *
 * A call has a slot, which its request names and its answer repeats:
 *
 *   FREE → WAITING → ANSWERED → FREE
 *          WAITING → GIVEN_UP → FREE           the thread has left; the answer came later
 *                    GIVEN_UP → LATE → FREE    that answer is a grant, which goes back as soon as the ring has room
 *
 * A slot is used again only after its answer came: an answer always belongs to the call that it names. Only
 * call_close() may take the slot of an abandoned call.
 */
#ifndef PAXSHM_LIB_SESSION_CALL_H
#define PAXSHM_LIB_SESSION_CALL_H

#include "lib/session/slot_queue.h"
#include "lib/session/wait_limit.h"
#include "shm/layout.h"

#define CALL_WORDS (RING_CALLS / 64)
#define CLOSE_PLACES 2u /* entries of the request ring that are reserved for call_close(): a CANCEL and the CLOSE */

struct paxshm_session;

enum call_state : uint8_t { CALL_FREE = 0, CALL_WAITING, CALL_ANSWERED, CALL_GIVEN_UP, CALL_LATE };

struct call {
	enum call_state state;
	uint8_t op;       /* of its request */
	bool async;       /* no thread waits for it: its answer puts it into `answered` */
	bool uncancelled; /* GIVEN_UP: its CANCEL is not yet in the ring */
	bool is_withheld; /* ANSWERED, async: its grant counts in session_withhold() */
	bool reused;      /* call_close() took this slot, so the next answer belongs to the abandoned call */
	int32_t reason;   /* of that CANCEL */
	struct ring_completion answer; /* ANSWERED, LATE */
};

struct calls {                     /* under the session's mutex, unless marked atomic */
	uint64_t used[CALL_WORDS]; /* atomic: a bit for each slot that is not FREE */
	struct call slots[RING_CALLS];
	uint32_t unanswered;        /* atomic: acquires that are GIVEN_UP; meanwhile new ones are refused */
	uint32_t owed;              /* slots that are LATE or uncancelled: requests that wait for room in the ring */
	struct slot_queue answered; /* asynchronous calls that are ANSWERED */
};

struct agent_seen {
	uint64_t step_ns, look_ns; /* the agent's clock at its last step, and the time of the last check */
	uint64_t silent_ns;        /* for how long `step_ns` has been seen unchanged */
};

static inline struct ring_request call_cancel_request(unsigned slot, int reason)
{
	return (struct ring_request){
		.op = REQUEST_CANCEL, .call = CALL_NONE, .cancelled_call = slot, .reason = reason
	};
}

/* Sends a request and waits for its answer. Returns 0 and *ret; -ENOSPC if RING_CALLS calls are waiting already;
 * -ENOTCONN if the session has ended or the agent was silent for too long; -EACCES in a PAXSHM_LOOK session; or as
 * wait_limit_over(). After the deadline an ACQUIRE is withdrawn, and the agent answers it with -ETIMEDOUT, or with the
 * grant if that came first. */
int call_run(struct paxshm_session *s, struct ring_request *request, struct wait_limit wait_limit,
	     struct ring_completion *ret);

/* The same for a request with more bytes than a key: at most REQUEST_BYTES_MAX. */
int call_run_long(struct paxshm_session *s, struct ring_request *request, const void *bytes, size_t len,
		  struct wait_limit wait_limit, struct ring_completion *ret);

/* Sends a request that gets no answer; waits while the ring is full. 0, -ENOTCONN, or as wait_limit_over(). The caller
 * holds the mutex; it is released during the wait. */
int call_post(struct paxshm_session *s, struct ring_request *request, struct wait_limit wait_limit);
int call_post_long(struct paxshm_session *s, struct ring_request *request, const void *bytes, size_t len,
		   struct wait_limit wait_limit);

/* Tells the agent that it holds a gate which a session of this host wants, unless `gate` is 0. A waiter repeats
 * this each second. */
void call_report_gate(struct paxshm_session *s, uint32_t gate, struct wait_limit wait_limit);

/* Gives a grant back that is not valid or that nobody wants. When the wait limit ends before the ring has room, a
 * later call sends it. */
void call_give_back(struct paxshm_session *s, const struct ring_completion *grant, struct wait_limit wait_limit);

/* Gives back grants that answer abandoned acquires. Call it before a thread waits for a lock, because such a grant may
 * have made this very session the holder. */
void call_settle(struct paxshm_session *s);

/* Asks the agent to close the session, and waits for its answer until the deadline. Needs no free slot, and every other
 * request leaves room for it in the ring. No other thread uses the session. */
void call_close(struct paxshm_session *s, uint64_t deadline_ns);

/* For paxshm_cancel(): wakes all threads that wait for an answer. Async-signal-safe. */
void call_cancel(struct paxshm_session *s);

/* Returns whether the agent has taken no step for agent_timeout_ns. Each call wakes the agent, so that a healthy but
 * idle agent takes a step. */
bool call_agent_hangs(struct paxshm_session *s, struct agent_seen *seen);

/* ---- for acquires that no thread waits for; the caller holds the mutex ---- */

/* Returns a WAITING slot, whose request the caller sends; or -ENOSPC or -ENOTCONN, as call_run(). */
int call_reserve(struct paxshm_session *s);

/* Moves all answers from the ring into their slots, including those for other threads. Then sends the CANCELs and
 * releases that abandoned calls still owe. */
void call_take_answers(struct paxshm_session *s);

/* These end a call. call_free() is for one that was answered or never sent, call_decline() gives an unwanted grant
 * back, and call_abandon() cancels one that is still WAITING. */
void call_free(struct paxshm_session *s, unsigned slot);
/* Sets whether the grant of an asynchronous call counts in session_withhold(). It does from its arrival on. */
void call_withhold(struct paxshm_session *s, unsigned slot, bool is_withheld);
void call_decline(struct paxshm_session *s, unsigned slot);
void call_abandon(struct paxshm_session *s, unsigned slot);

#endif
