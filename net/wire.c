/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Each kind of frame has an encoder and a decoder, side by side. The decoder accepts exactly what the encoder can
 * produce.
 */
#include "net/wire.h"

#include <errno.h>

#include "lib/base/base.h"

#define LENGTH_SIZE 4u /* size of the length field, which the length does not include */

int wire_frame_length(const void *bytes, size_t len)
{
	struct reader r = reader_on(bytes, len);
	uint32_t follows;

	if (len < LENGTH_SIZE)
		return 0;
	follows = get_u32(&r);
	if (follows < WIRE_HEADER - LENGTH_SIZE || follows > WIRE_FRAME_MAX - LENGTH_SIZE)
		return -EMSGSIZE;
	if (len < WIRE_HEADER)
		return 0;
	if (get_u8(&r) != PROTOCOL)
		return -EPROTO;
	return (int)(LENGTH_SIZE + follows);
}

enum wire_type wire_type_of(const void *frame)
{
	return ((const unsigned char *)frame)[WIRE_HEADER - 1];
}

/* ---- the header around a body ---- */

static struct writer frame_begin(void *buf, size_t cap, enum wire_type type)
{
	struct writer w = writer_on(buf, MIN(cap, WIRE_FRAME_MAX));

	put_u32(&w, 0); /* frame_end() fills in the length. */
	put_u8(&w, PROTOCOL);
	put_u8(&w, (uint8_t)type);
	return w;
}

static int frame_end(struct writer *w)
{
	struct writer length = writer_on(w->bytes, LENGTH_SIZE);

	if (!w->ok)
		return -EMSGSIZE;
	put_u32(&length, (uint32_t)(w->len - LENGTH_SIZE));
	return (int)w->len;
}

/* A reader on the body; not ok when the header is not that of a whole frame of this type. */
static struct reader body_of(const void *frame, size_t len, enum wire_type type)
{
	int whole = wire_frame_length(frame, len);
	struct reader r = reader_on(frame, len);

	if (whole <= 0 || (size_t)whole != len || wire_type_of(frame) != type)
		r.ok = false;
	get_bytes(&r, WIRE_HEADER);
	return r;
}

/* Reads a boolean, and rejects any byte other than 0 or 1. */
static bool get_bool(struct reader *r)
{
	uint8_t value = get_u8(r);

	if (value > 1)
		r->ok = false;
	return value == 1;
}

/* ---- hello ---- */

int wire_put_hello(void *buf, size_t cap, const struct wire_hello *hello)
{
	struct writer w = frame_begin(buf, cap, WIRE_HELLO);

	static_assert(WIRE_HELLO_SIZE == WIRE_HEADER + 4 + 3 * 8 + 2 * 2 + 1 + 8, "the hello of protocol.md");
	ASSERT(hello->from != 0);
	put_u32(&w, WIRE_MAGIC);
	put_u64(&w, hello->cluster_id);
	put_u64(&w, hello->history);
	put_u64(&w, hello->voters_id);
	put_u16(&w, hello->from);
	put_u16(&w, hello->to);
	put_u8(&w, hello->votes);
	put_u64(&w, hello->nonce);
	return frame_end(&w);
}

int wire_get_hello(const void *frame, size_t len, struct wire_hello *ret)
{
	struct reader r = body_of(frame, len, WIRE_HELLO);

	if (get_u32(&r) != WIRE_MAGIC)
		return -EPROTO;
	*ret = (struct wire_hello){ 0 };
	ret->cluster_id = get_u64(&r);
	ret->history = get_u64(&r);
	ret->voters_id = get_u64(&r);
	ret->from = get_u16(&r);
	ret->to = get_u16(&r);
	ret->votes = get_bool(&r);
	ret->nonce = get_u64(&r);
	return reader_done(&r) && ret->from != 0 ? 0 : -EPROTO;
}

/* ---- cluster settings ---- */

int wire_put_settings(void *buf, size_t cap, const struct cluster_settings *settings)
{
	struct writer w = frame_begin(buf, cap, WIRE_SETTINGS);

	ASSERT(settings->n_voters <= PAXOS_VOTERS_MAX);
	put_u8(&w, settings->n_voters);
	for (unsigned i = 0; i < settings->n_voters; i++)
		put_u16(&w, settings->voters[i]);
	put_u32(&w, settings->rows);
	put_u32(&w, settings->cells);
	put_u32(&w, settings->waits);
	put_u64(&w, settings->leader_lease_ns);
	put_u64(&w, settings->host_lease_ns);
	put_u32(&w, settings->drift_ppm);
	put_u8(&w, settings->agreed);
	put_u8(&w, settings->serves);
	return frame_end(&w);
}

int wire_get_settings(const void *frame, size_t len, struct cluster_settings *ret)
{
	struct reader r = body_of(frame, len, WIRE_SETTINGS);

	*ret = (struct cluster_settings){ .n_voters = get_u8(&r) };
	if (!r.ok || ret->n_voters > PAXOS_VOTERS_MAX)
		return -EPROTO;
	for (unsigned i = 0; i < ret->n_voters; i++)
		ret->voters[i] = get_u16(&r);
	ret->rows = get_u32(&r);
	ret->cells = get_u32(&r);
	ret->waits = get_u32(&r);
	ret->leader_lease_ns = get_u64(&r);
	ret->host_lease_ns = get_u64(&r);
	ret->drift_ppm = get_u32(&r);
	ret->agreed = get_u8(&r);
	ret->serves = get_bool(&r);
	return reader_done(&r) ? 0 : -EPROTO;
}

/* ---- RDMA endpoint ---- */

int wire_put_endpoint(void *buf, size_t cap, const struct rdma_endpoint *endpoint)
{
	struct writer w = frame_begin(buf, cap, WIRE_ENDPOINT);

	put_u32(&w, endpoint->pair);
	put_u32(&w, endpoint->psn);
	put_u32(&w, endpoint->answers);
	put_u16(&w, endpoint->lid);
	put_u8(&w, endpoint->mtu);
	put_bytes(&w, endpoint->gid, sizeof(endpoint->gid));
	return frame_end(&w);
}

int wire_get_endpoint(const void *frame, size_t len, struct rdma_endpoint *ret)
{
	struct reader r = body_of(frame, len, WIRE_ENDPOINT);
	const unsigned char *gid;

	*ret = (struct rdma_endpoint){ 0 };
	ret->pair = get_u32(&r);
	ret->psn = get_u32(&r);
	ret->answers = get_u32(&r);
	ret->lid = get_u16(&r);
	ret->mtu = get_u8(&r);
	gid = get_bytes(&r, sizeof(ret->gid));
	if (gid)
		memcpy(ret->gid, gid, sizeof(ret->gid));
	return reader_done(&r) && ret->mtu <= 5 && (ret->pair || ret->answers) ? 0 : -EPROTO;
}

/* ---- Paxos ---- */

/* Returns true if a message of this kind may carry `n` entries. */
static bool entries_fit(uint8_t kind, uint32_t n)
{
	switch (kind) {
	case PAXOS_ACCEPT:
	case PAXOS_LEARN: return n == 1;
	case PAXOS_PROMISE: return n <= PAXOS_WINDOW_MAX;
	default: return n == 0;
	}
}

static void put_entry(struct writer *w, const struct paxos_entry *entry)
{
	put_u64(w, entry->slot);
	put_u64(w, entry->ballot);
	put_u8(w, entry->kind);
	put_u32(w, entry->len);
	put_bytes(w, entry->bytes, entry->len);
}

static void get_entry(struct reader *r, struct paxos_entry *ret, uint32_t value_max)
{
	ret->slot = get_u64(r);
	ret->ballot = get_u64(r);
	ret->kind = get_u8(r);
	ret->len = get_u32(r);
	if (ret->kind < PAXOS_NOOP || ret->kind > PAXOS_COMMANDS || ret->len > value_max)
		r->ok = false;
	ret->bytes = get_bytes(r, ret->len);
}

int wire_put_paxos(void *buf, size_t cap, const struct paxos_message *message)
{
	struct writer w = frame_begin(buf, cap, WIRE_PAXOS);

	ASSERT(message->kind >= PAXOS_PREVOTE && message->kind <= PAXOS_MOVE);
	ASSERT(entries_fit(message->kind, message->n_entries));
	put_u8(&w, message->kind);
	put_u8(&w, message->flag);
	put_u64(&w, message->ballot);
	put_u64(&w, message->promised);
	put_u64(&w, message->chosen);
	put_u64(&w, message->slot);
	put_u64(&w, message->nonce);
	put_u64(&w, message->stamp);
	put_u16(&w, (uint16_t)message->n_entries);
	for (uint32_t i = 0; i < message->n_entries; i++)
		put_entry(&w, &message->entries[i]);
	return frame_end(&w);
}

int wire_get_paxos(const void *frame, size_t len, struct paxos_message *ret,
		   struct paxos_entry entries[PAXOS_WINDOW_MAX], uint32_t value_max)
{
	struct reader r = body_of(frame, len, WIRE_PAXOS);

	*ret = (struct paxos_message){ .entries = entries };
	ret->kind = get_u8(&r);
	ret->flag = get_bool(&r);
	ret->ballot = get_u64(&r);
	ret->promised = get_u64(&r);
	ret->chosen = get_u64(&r);
	ret->slot = get_u64(&r);
	ret->nonce = get_u64(&r);
	ret->stamp = get_u64(&r);
	ret->n_entries = get_u16(&r);
	if (!r.ok || ret->kind < PAXOS_PREVOTE || ret->kind > PAXOS_MOVE || !entries_fit(ret->kind, ret->n_entries))
		return -EPROTO;
	for (uint32_t i = 0; i < ret->n_entries; i++)
		get_entry(&r, &entries[i], value_max);
	return reader_done(&r) ? 0 : -EPROTO;
}

/* ---- what agents say to each other beside Paxos ---- */

int wire_put_agent(void *buf, size_t cap, const void *bytes, size_t len)
{
	struct writer w = frame_begin(buf, cap, WIRE_AGENT);

	put_bytes(&w, bytes, len);
	return frame_end(&w);
}

int wire_get_agent(const void *frame, size_t len, const unsigned char **ret_bytes, size_t *ret_len)
{
	struct reader r = body_of(frame, len, WIRE_AGENT);

	if (!r.ok)
		return -EPROTO;
	*ret_len = reader_left(&r);
	*ret_bytes = get_bytes(&r, *ret_len);
	return 0;
}
