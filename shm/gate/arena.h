/* SPDX-License-Identifier: Apache-2.0 */
/*
 * arena: the segment that all sessions of a host and its agent write: doorbells, gates and waiters' records (gate.h).
 * Its sizes are in the tables, which sessions cannot write: nothing in the arena is used as an address or a length.
 */
#ifndef PAXSHM_SHM_GATE_ARENA_H
#define PAXSHM_SHM_GATE_ARENA_H

#include "shm/gate/gate.h"
#include "shm/table/table.h"

/* These compute the size of an arena, make zeroed memory one, and verify one against its tables. */
uint64_t arena_size(uint32_t n_gates, uint32_t n_records);
/* It may be repeated while the arena is in use. The gates stay zero until they get a key: see gate_is_unused(). */
void arena_write_header(struct arena *a, const struct tables *t);
const char *arena_verify(const struct arena *a, uint64_t size, const struct tables *t);
/* Returns pointers to the gates and records of a verified arena, and to their data in the tables. */
struct gate_view arena_view(struct arena *a, const struct tables *t);
struct histograms *arena_histograms(struct arena *a, const struct tables *t);

/* ---- doorbells, session side ---- */

/* After ring_push: marks the session pending; true: the agent sleeps, ring the doorbell.
 * The other half, in the agent: atom_store_seq_cst(agent_sleeps, 1), then a look at every pending
 * word with atom_load_seq_cst, then sleep. One of the two sees the other. The agent takes bits with
 * atom_exchange_seq_cst before it reads the rings. */
bool arena_announce(struct arena *a, const struct tables *t, uint32_t slot);

/* Whether the agent has yet to act on an earlier arena_announce(). It then also takes the requests written since. */
bool arena_is_announced(const struct arena *a, uint32_t slot);

#endif
