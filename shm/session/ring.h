/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ring: requests from one session to its agent, and completions back, in the session's segment.
 *
 * Requests: the session's threads take turns as the producer (the library's own mutex); the agent
 * consumes. Completions: the agent produces and then rings the bell of the one call that waits, so
 * exactly one thread wakes; the session's threads take turns as the consumer. There is always room
 * for a completion, because each call has at most one request out and there are as many places as
 * calls.
 *
 * The agent does not trust this memory: it keeps its positions in its own memory, copies each request once, and checks
 * the copy.
 *
 * Pure: ring_bell() says whether a thread must be woken; the caller wakes it.
 */
#ifndef PAXSHM_SHM_SESSION_RING_H
#define PAXSHM_SHM_SESSION_RING_H

#include "shm/layout.h"

static inline bool request_acquires(uint32_t op)
{
	return op == REQUEST_ACQUIRE || op == REQUEST_PERMIT;
}

void rings_format(struct session_rings *r, uint32_t slot, uint64_t incarnation);
/* NULL, or what is wrong. */
const char *rings_verify(const struct session_rings *r, uint64_t size);

/* ---- session side ---- */

/* Appends a request; false: the ring is full, try again when the agent has taken some. */
bool ring_push(struct session_rings *r, const struct ring_request *request);
uint32_t ring_room(const struct session_rings *r); /* free places for requests */

/* Slots for so many bytes that belong to a request: its `more`. */
static inline uint8_t ring_slots(size_t len)
{
	return (uint8_t)((len + sizeof(struct ring_request) - 1) / sizeof(struct ring_request));
}

/* Like ring_push(), with `len` extra bytes, for which request->more must be set. The agent sees all or nothing. */
bool ring_push_long(struct session_rings *r, const struct ring_request *request, const void *bytes, size_t len);

/* Takes the next completion; false: none. */
bool ring_take(struct session_rings *r, struct ring_completion *ret);

/* Asks for a report of `what`, a RING_WATCH_ bit; true: it was not asked for yet. Afterwards the caller must check
 * whether it has happened already. */
bool ring_watch(struct session_rings *r, uint32_t what);

/* ---- agent side; `head` and `tail` are the agent's own copies ---- */

/* Copies the request at `head`: 1; none: 0; -EPROTO: the session wrote nonsense (a tail out
 * of range). The copy is checked by ring_request_check. */
int ring_peek(const struct session_rings *r, uint32_t head, struct ring_request *ret);

/* Copies the bytes that belong to the request at `head`, `more` slots of them: 0, or -EPROTO: the session did not write
 * so many. */
int ring_peek_bytes(const struct session_rings *r, uint32_t head, uint8_t more, void *ret);

/* NULL, or what is wrong with a copied request. */
const char *ring_request_check(const struct ring_request *request);

/* Makes it known that all requests before `head` were taken. */
void ring_publish_head(struct session_rings *r, uint32_t head);

/*
 * Writes a completion at `tail`, without making it visible. It needs no undo log: if the agent dies before its commit,
 * no session sees these bytes, and the next agent writes them again.
 */
void ring_put(struct session_rings *r, uint32_t tail, const struct ring_completion *completion);

/* Makes all completions before `tail` visible. */
void ring_publish_tail(struct session_rings *r, uint32_t tail);

/* Rings the bell of a call after its completion is visible; true: somebody sleeps, wake one on
 * &r->bell[call]. */
bool ring_bell(struct session_rings *r, uint32_t call);

/* Call after `what` has happened and is visible; true: send SOCKET_LOOK. One report ends all watches. */
bool ring_take_watch(struct session_rings *r, uint32_t what);

#endif
