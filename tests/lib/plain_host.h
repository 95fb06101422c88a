/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A fixture with a host's shared memory (tables, arena and one session) but no agent. Tests write what the agent and
 * other sessions would. This host has id 1. Session i belongs to process 100 + i, whose program is "prog-i".
 */
#ifndef PAXSHM_TESTS_LIB_PLAIN_HOST_H
#define PAXSHM_TESTS_LIB_PLAIN_HOST_H

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "lib/session/lease.h"
#include "shm/atom.h"
#include "shm/gate/arena.h"
#include "shm/gate/gate.h"
#include "shm/segment.h"
#include "shm/session/mailbox.h"
#include "shm/session/ring.h"
#include "shm/state/lock_table.h"
#include "shm/sys.h"
#include "shm/table/table.h"

#define PLAIN_SESSIONS 6u
#define PLAIN_INCARNATION 7u
#define PLAIN_GATE 3u
#define PLAIN_OPENED 40u /* the gate's count of acquisitions when it opens */

struct plain_host {
	struct paxshm_session session;
	struct gate_view gates;
	struct tables *tables;
	uint32_t mine, row;
};

static inline struct plain_host *plain_host_new(void)
{
	static const struct table_capacity capacity = {
		.rows = 8, .cells = 8, .waits = 8, .gates = 4, .sessions = PLAIN_SESSIONS, .claims = 6
	};
	struct plain_host *h = calloc(1, sizeof(*h));
	struct segment tables, arena, rings;

	cr_assert(h);
	cr_assert_eq(segment_create(&tables, "tables", tables_size(&capacity)), 0);
	cr_assert_eq(segment_create(&arena, "arena", arena_size(capacity.gates, tables_records(&capacity))), 0);
	cr_assert_eq(segment_create(&rings, "rings", MESSAGE_SEGMENT), 0);
	struct tables *t = tables.at;
	struct arena *a = arena.at;

	tables_format(t, &capacity, "plain", 1);
	arena_write_header(a, t);
	for (uint32_t gate = 1; gate <= t->n_gates; gate++)
		arena_view(a, t).gates[gate].word = GATE_WORD_FIRST;
	t->incarnation = PLAIN_INCARNATION;
	t->quorum = 1;
	t->host_lease_ns = 3600 * NS_PER_S;
	t->fresh_as_of_ns = sys_now_ns();
	lease_publish(t, NEVER, NEVER, 0);
	for (uint32_t i = 1; i <= 3; i++)
		snprintf(tables_host(t, i)->name, NAME_BYTES, "host%u", i);
	for (uint32_t i = 1; i <= PLAIN_SESSIONS; i++) {
		struct session_row *row = tables_session(t, i);

		row->pid = 100 + i;
		row->start = 1000 + i;
		snprintf(row->program, sizeof(row->program), "prog-%u", i);
		for (uint32_t r = 1; r <= t->records_each; r++)
			tables_slots(t)[(i - 1) * t->records_each + r] = (uint16_t)i;
	}
	h->tables = t;
	h->gates = arena_view(a, t);
	h->mine = 1;
	h->session = (struct paxshm_session){
		.mine = &h->mine,
		.socket = eventfd(0, EFD_CLOEXEC), /* this descriptor never reports a hang-up */
		.tables_segment = tables,
		.arena_segment = arena,
		.rings_segment = rings,
		.tables = t,
		.arena = a,
		.rings = rings.at,
		.view = h->gates,
		.slot = 1,
		.host = 1,
		.host_name = "host1",
	};
	h->session.socket_id = descriptor_identify(h->session.socket, 0);
	rings_format(h->session.rings, 1, PLAIN_INCARNATION);
	return h;
}

static inline void plain_host_free(struct plain_host *h)
{
	segment_release(&h->session.tables_segment);
	segment_release(&h->session.arena_segment);
	segment_release(&h->session.rings_segment);
	close(h->session.socket);
	free(h);
}

/* Applies a request of `host` for "k" to the lock table. The host gets the lock, or joins its queue. */
static inline void plain_ask_as(struct plain_host *h, uint16_t host, uint8_t mode)
{
	struct lock_request q = { .host = host, .mode = mode, .incarnation = PLAIN_INCARNATION };

	tables_host(h->tables, host)->incarnation = PLAIN_INCARNATION; /* only a live host can share a lock */
	lock_table_acquire(h->tables, NULL, &q, hashed_key("k", 1), &h->row);
	cr_assert(h->row);
}

static inline void plain_ask(struct plain_host *h, uint16_t host)
{
	plain_ask_as(h, host, LOCK_MODE_EX);
}

/* Publishes claim `i` of session `i` on "k", as the agent would. */
static inline void plain_claim(struct plain_host *h, uint32_t i, unsigned shown, uint8_t mode, uint64_t since_ns)
{
	table_show_claim(h->tables, i, 1, i, shown, mode, claim_hash("k", 1), since_ns);
}

static inline struct gate *plain_gate(struct plain_host *h)
{
	return &h->gates.gates[PLAIN_GATE];
}

static inline struct gate_terms *plain_terms(struct plain_host *h)
{
	return tables_terms(h->tables, PLAIN_GATE);
}

/* Delegates "k" to this host, and opens PLAIN_GATE for it. The first token is 501. */
static inline void plain_open(struct plain_host *h)
{
	plain_ask(h, 1);

	struct lock_value value = table_value(h->tables, h->row);

	value.gate = PLAIN_GATE;
	table_set(h->tables, NULL, h->row, &value);
	table_set_gate(h->tables, NULL, h->row, PLAIN_GATE);
	*plain_terms(h) = (struct gate_terms){
		.delegation = value.delegation,
		.incarnation = PLAIN_INCARNATION,
		.base = 501,
		.opened_at = PLAIN_OPENED,
		.range = LOCK_RANGE,
		.serial = 2,
		.revoked = 4,
	};
	plain_gate(h)->word = gate_word(PLAIN_OPENED, 0, 0, 0);
	plain_gate(h)->since = 2;
}

/* This host releases "k" to a host that waits already, and requests it again for the waiters at its gate. */
static inline void plain_give_back(struct plain_host *h)
{
	struct lock_release release = { .delegation = plain_terms(h)->delegation };

	plain_terms(h)->delegation = 0;
	cr_assert_eq(lock_table_release(h->tables, NULL, 1, table_find(h->tables, "k", 1), &release, &h->row),
		     LOCK_PASSED);
	plain_ask(h, 1);
}

static inline uint32_t plain_take(struct plain_host *h, uint32_t slot, uint64_t since_ns)
{
	uint32_t count = 0;
	bool died;

	cr_assert(gate_take(plain_gate(h), slot, &count, &died));
	plain_gate(h)->since_ns = since_ns;
	return count;
}

/* Adds the session's first record to the gate's wait queue. */
static inline struct gate_place plain_join(struct plain_host *h, uint32_t slot, uint64_t since_ns)
{
	struct gate_place place = { .gate = PLAIN_GATE,
				    .slot = slot,
				    .record = (slot - 1) * h->tables->records_each + 1 };

	cr_assert_eq(gate_arrive(&h->gates, &place, since_ns), GATE_WAITS);
	return place;
}

#endif
