/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_catchup: keeps the slots that are chosen while a snapshot is received, verified and installed.
 *
 * The logs of the other hosts do not wait for this one, and may have overwritten these slots by then. So LEARN messages
 * are kept in a ring of bytes as long as they come in order and fit, and gaps are fetched. Once the snapshot is
 * installed they are handed to Paxos one by one, as if they arrived now. What did not fit is fetched from the others'
 * logs; if it has left those, too, another snapshot follows. So one snapshot is enough as long as what is chosen
 * meanwhile fits into catchup_size() and a log.
 */
#include "tools/paxshmd/agent/internal.h"

#define RECORD_HEAD 13u
#define RING_MIN (4u << 20)

/* Returns the size of the ring: a quarter of the largest snapshot. At the pace of snapshots, that absorbs about 13 MB
 * of new slots per second. */
uint64_t catchup_size(const struct agent *a)
{
	return a->state.header->inbox_size / 4 + RING_MIN;
}

static void put(struct agent *a, const void *bytes, uint64_t n)
{
	uint64_t at = a->catchup.end % a->catchup.size, first = MIN(n, a->catchup.size - at);

	memcpy(a->catchup.bytes + at, bytes, first);
	if (first < n)
		memcpy(a->catchup.bytes, (const unsigned char *)bytes + first, n - first);
	a->catchup.end += n;
}

static void get(struct agent *a, void *ret, uint64_t n)
{
	uint64_t at = a->catchup.first % a->catchup.size, first = MIN(n, a->catchup.size - at);

	ASSERT(n <= a->catchup.end - a->catchup.first);
	memcpy(ret, a->catchup.bytes + at, first);
	if (first < n)
		memcpy((unsigned char *)ret + first, a->catchup.bytes, n - first);
	a->catchup.first += n;
}

static bool has_room(const struct agent *a, uint64_t len)
{
	return a->catchup.size - (a->catchup.end - a->catchup.first) >= RECORD_HEAD + len;
}

void catchup_begin(struct agent *a, uint16_t from, uint64_t slot)
{
	a->catchup.on = true;
	a->catchup.from = from;
	a->catchup.first = a->catchup.end = 0;
	a->catchup.first_slot = a->catchup.next_slot = slot + 1;
	a->catchup.ask_ns = a->now_ns;
}

void catchup_drop(struct agent *a)
{
	a->catchup.on = false;
}

void catchup_learn(struct agent *a, const struct paxos_message *m)
{
	const struct paxos_entry *e = m->entries;
	unsigned char head[RECORD_HEAD];
	struct writer w = writer_on(head, sizeof(head));

	if (!a->catchup.on || m->kind != PAXOS_LEARN || m->n_entries != 1 || e->slot != a->catchup.next_slot ||
	    !has_room(a, e->len))
		return;
	put_u64(&w, e->ballot);
	put_u8(&w, e->kind);
	put_u32(&w, e->len);
	put(a, head, sizeof(head));
	if (e->len)
		put(a, e->bytes, e->len);
	a->catchup.next_slot++;
	a->catchup.learnt++;
	/* This is the last slot of an answer to FETCH. If a full answer is still missing, ask again at once. */
	if (m->ends_fetch && m->chosen >= a->catchup.next_slot + PAXOS_FETCH_MAX)
		a->catchup.ask_ns = a->now_ns;
}

static void ask(struct agent *a)
{
	struct paxos_message fetch = { .kind = PAXOS_FETCH,
				       .slot = MAX(a->catchup.next_slot, a->state.paxos->chosen + 1),
				       .chosen = a->state.paxos->chosen };

	a->catchup.ask_ns = a->now_ns + a->config.heartbeat_ns / 4;
	if (a->linked[a->catchup.from] && has_room(a, a->config.limits.value_max))
		agent_send_paxos(a, a->catchup.from, &fetch);
}

/* Hands the oldest stored slot to Paxos. The message has no sender, so that it counts as a sign of life of no host. */
static void replay_one(struct agent *a)
{
	unsigned char head[RECORD_HEAD] = { 0 };
	struct reader r = reader_on(head, sizeof(head));
	struct paxos_entry entry = { .bytes = a->actions.body };
	struct paxos_message learn = { .kind = PAXOS_LEARN, .n_entries = 1, .entries = &entry };
	struct paxos_event e = { .kind = PAXOS_EVENT_MESSAGE, .now_ns = a->now_ns, .message = &learn };

	get(a, head, sizeof(head));
	entry.ballot = get_u64(&r);
	entry.kind = get_u8(&r);
	entry.len = get_u32(&r);
	get(a, a->actions.body, entry.len);
	entry.slot = a->catchup.first_slot++;
	if (entry.slot > a->state.paxos->chosen) /* otherwise Paxos has already learnt it */
		step_paxos(a, &e);
}

bool catchup_turn(struct agent *a)
{
	if (!a->catchup.on)
		return false;
	if (a->receiving.stage != RECEIVE_NOTHING) {
		if (a->now_ns >= a->catchup.ask_ns)
			ask(a);
		return false;
	}
	if (a->catchup.first < a->catchup.end) {
		replay_one(a);
		return true;
	}
	a->catchup.on = false;
	ask(a); /* fetch the remaining slots now, before the sender's log overwrites them */
	return false;
}

uint64_t catchup_wake_at(const struct agent *a)
{
	if (!a->catchup.on)
		return NEVER;
	return a->receiving.stage != RECEIVE_NOTHING ? a->catchup.ask_ns : a->now_ns;
}
