/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Heads and tails are counters that only rise, and wrap. Their difference is the number of entries, and a counter
 * modulo the ring's length is an index.
 */
#include "shm/session/ring.h"

#include <errno.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "shm/segment_header.h"
#include "shm/session/mailbox.h"

static_assert((RING_REQUESTS & (RING_REQUESTS - 1)) == 0, "counts wrap");
static_assert((RING_CALLS & (RING_CALLS - 1)) == 0, "counts wrap");
static_assert(sizeof(struct ring_request) % 8 == 0, "copied by words");

/* ---- making and recognising ---- */

void rings_format(struct session_rings *r, uint32_t slot, uint64_t incarnation)
{
	ASSERT(slot >= 1 && slot <= SESSIONS_MAX);
	r->slot = slot;
	r->incarnation = incarnation;
	header_format(&r->segment, SEGMENT_SESSION, sizeof(*r));
}

const char *rings_verify(const struct session_rings *r, uint64_t size)
{
	if (size < MESSAGE_SEGMENT)
		return "the segment is too small";
	const char *wrong = header_verify(&r->segment, SEGMENT_SESSION, sizeof(*r), size);

	if (!wrong && (r->slot == 0 || r->slot > SESSIONS_MAX))
		wrong = "the session's slot is out of range";
	return wrong;
}

/* ---- session side ---- */

uint32_t ring_room(const struct session_rings *r)
{
	uint32_t used = atom_load_relaxed(&r->request_tail) - atom_load_acquire(&r->request_head);

	return RING_REQUESTS - MIN(used, RING_REQUESTS);
}

bool ring_push_long(struct session_rings *r, const struct ring_request *request, const void *bytes, size_t len)
{
	uint32_t tail = atom_load_relaxed(&r->request_tail); /* Only this side writes it. */
	uint32_t head = atom_load_acquire(&r->request_head); /* pairs with ring_publish_head: the place was read */
	const unsigned char *at = bytes;

	ASSERT(len <= REQUEST_BYTES_MAX && request->more == ring_slots(len));
	if (tail - head + request->more >= RING_REQUESTS)
		return false;
	memcpy(&r->requests[tail++ % RING_REQUESTS], request, offsetof(struct ring_request, key) + request->key_len);
	for (size_t n; len; at += n, len -= n) {
		n = MIN(len, sizeof(*request));
		memcpy(&r->requests[tail++ % RING_REQUESTS], at, n);
	}
	atom_store_release(&r->request_tail, tail); /* pairs with ring_peek */
	return true;
}

bool ring_push(struct session_rings *r, const struct ring_request *request)
{
	return ring_push_long(r, request, NULL, 0);
}

bool ring_take(struct session_rings *r, struct ring_completion *ret)
{
	uint32_t head = atom_load_relaxed(&r->completion_head);
	uint32_t tail = atom_load_acquire(&r->completion_tail); /* pairs with ring_publish_tail */

	if (head == tail)
		return false;
	memcpy(ret, &r->completions[head % RING_CALLS], sizeof(*ret));
	atom_store_release(&r->completion_head, head + 1);
	return true;
}

bool ring_watch(struct session_rings *r, uint32_t what)
{
	if (atom_load_seq_cst(&r->watch) & what)
		return false;
	atom_or_seq_cst(&r->watch, what | RING_WATCH_EVER);
	atom_fence_seq_cst(); /* pairs with ring_take_watch(): one of the two sees the other */
	return true;
}

/* ---- agent side ---- */

typedef uint64_t __attribute__((may_alias)) any_word;

#define HEAD_WORDS (offsetof(struct ring_request, key) / 8)
static_assert(offsetof(struct ring_request, key) % 8 == 0, "the key begins a word");

/*
 * Copies a request up to the end of its key. Each word is loaded exactly once, which memcpy() does not guarantee. So
 * the session cannot change a value, such as the key's length, between its check and its use.
 */
static void copy_once(struct ring_request *ret, const struct ring_request *from)
{
	any_word *to = (any_word *)ret;
	size_t i = 0;

	for (; i < HEAD_WORDS; i++)
		to[i] = atom_load_relaxed((const any_word *)from + i);
	for (; i < HEAD_WORDS + (ret->key_len + 7u) / 8; i++)
		to[i] = atom_load_relaxed((const any_word *)from + i);
}

int ring_peek(const struct session_rings *r, uint32_t head, struct ring_request *ret)
{
	uint32_t tail = atom_load_acquire(&r->request_tail); /* pairs with ring_push */

	if (tail == head)
		return 0;
	if (tail - head > RING_REQUESTS)
		return -EPROTO;
	copy_once(ret, &r->requests[head % RING_REQUESTS]);
	return 1;
}

int ring_peek_bytes(const struct session_rings *r, uint32_t head, uint8_t more, void *ret)
{
	uint32_t tail = atom_load_acquire(&r->request_tail); /* pairs with ring_push_long */
	any_word *to = ret;

	if (tail - head > RING_REQUESTS || tail - head <= more)
		return -EPROTO;
	for (uint32_t slot = head + 1; slot != head + 1 + more; slot++)
		for (size_t i = 0; i < sizeof(struct ring_request) / 8; i++)
			*to++ = atom_load_relaxed((const any_word *)&r->requests[slot % RING_REQUESTS] + i);
	return 0;
}

void ring_publish_head(struct session_rings *r, uint32_t head)
{
	atom_store_release(&r->request_head, head); /* pairs with ring_push */
}

void ring_put(struct session_rings *r, uint32_t tail, const struct ring_completion *completion)
{
	memcpy(&r->completions[tail % RING_CALLS], completion, sizeof(*completion));
}

void ring_publish_tail(struct session_rings *r, uint32_t tail)
{
	atom_store_release(&r->completion_tail, tail); /* pairs with ring_take */
}

bool ring_bell(struct session_rings *r, uint32_t call)
{
	ASSERT(call < RING_CALLS);
	/* The addition changes the word, so the futex wait of a thread that is about to sleep returns at once. */
	return atom_add_seq_cst(&r->bell[call], 2) & 1;
}

bool ring_take_watch(struct session_rings *r, uint32_t what)
{
	/*
	 * A session sets its first watch before it sends the requests concerned. So a session that has never watched
	 * needs no fence.
	 */
	if (!atom_load_relaxed(&r->watch))
		return false;
	atom_fence_seq_cst(); /* pairs with ring_watch() */
	if (!(atom_load_relaxed(&r->watch) & what))
		return false;
	atom_and_seq_cst(&r->watch, RING_WATCH_EVER);
	return true;
}
