/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/gate/arena.h"

#include "lib/base/base.h"
#include "shm/segment_header.h"

static uint64_t gates_at(void)
{
	return align_up(sizeof(struct arena), 64);
}

static uint64_t records_at(uint32_t n_gates)
{
	return gates_at() + (n_gates + 1ull) * sizeof(struct gate);
}

static uint64_t histograms_at(uint32_t n_gates, uint32_t n_records)
{
	return records_at(n_gates) + (n_records + 1ull) * sizeof(struct gate_record);
}

/* The size in the header, which does not include the histograms. */
static uint64_t header_size(const struct tables *t)
{
	return align_up(histograms_at(t->n_gates, t->n_records), 4096);
}

uint64_t arena_size(uint32_t n_gates, uint32_t n_records)
{
	return align_up(histograms_at(n_gates, n_records) + sizeof(struct histograms), 4096);
}

struct histograms *arena_histograms(struct arena *a, const struct tables *t)
{
	return (struct histograms *)((char *)a + histograms_at(t->n_gates, t->n_records));
}

struct gate_view arena_view(struct arena *a, const struct tables *t)
{
	return (struct gate_view){
		.gates = (struct gate *)((char *)a + gates_at()),
		.records = (struct gate_record *)((char *)a + records_at(t->n_gates)),
		.slots = tables_slots(t),
		.terms = tables_terms(t, 0),
		.n_gates = t->n_gates,
		.n_records = t->n_records,
		.records_each = t->records_each,
	};
}

void arena_write_header(struct arena *a, const struct tables *t)
{
	a->gates_at = gates_at();
	a->records_at = records_at(t->n_gates);
	a->n_gates = t->n_gates;
	a->n_records = t->n_records;
	header_format(&a->segment, SEGMENT_ARENA, header_size(t));
}

const char *arena_verify(const struct arena *a, uint64_t size, const struct tables *t)
{
	if (size < arena_size(t->n_gates, t->n_records))
		return "the segment is too small";
	const char *wrong = header_verify(&a->segment, SEGMENT_ARENA, header_size(t), size);

	if (!wrong && (a->n_gates != t->n_gates || a->n_records != t->n_records))
		wrong = "the gates do not fit the tables";
	return wrong;
}

/* ---- doorbells ---- */

bool arena_is_announced(const struct arena *a, uint32_t slot)
{
	/* The agent clears the bit before it reads the ring, so a set bit means that it will see the request. */
	atom_fence_seq_cst();
	return atom_load_seq_cst(&a->pending[slot / 64]) >> slot % 64 & 1;
}

bool arena_announce(struct arena *a, const struct tables *t, uint32_t slot)
{
	ASSERT(slot >= 1 && slot <= SESSIONS_MAX);
	/* Both are seq_cst, like the agent's two operations, so at least one side sees the other (see arena.h). */
	atom_or_seq_cst(&a->pending[slot / 64], 1ull << slot % 64);
	return atom_load_seq_cst(&t->agent_sleeps) != 0;
}
