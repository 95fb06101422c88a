/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cell: one work on one peer, which is one cell of the table. It has the programs, their keys and their loops.
 *
 * Used by: peers, mpi, tests.
 */
#ifndef PAXSHM_BENCH_PEERS_CELL_H
#define PAXSHM_BENCH_PEERS_CELL_H

#include "bench/peers/peer.h"

struct cell {
	const struct peer *peer;
	enum work work;
	unsigned programs;
	bool checking;         /* WORK_HOT: each holder sleeps in the critical section */
	struct series *series; /* set by cell_begin(); what goes wrong is among its errors */
};

bool peer_does(const struct peer *peer, enum work work);

/* Starts the programs. The cell must stay where it is until cell_end(). */
void cell_begin(struct cell *c);

/* Lets the programs work for `ns`, and adds the result to this round. false: the series has errors. */
bool cell_turn(struct cell *c, unsigned round, uint64_t ns);

/* Ends the programs. Returns the series, which the caller frees. */
struct series *cell_end(struct cell *c);

/* Before a peer is measured: checks that its lock excludes, and takes at most `keys` fresh keys on each host to fill
 * what the host keeps. false: it has failed, as *status says. */
bool peer_prepare(const struct peer *peer, unsigned keys, struct peer_status *status);

#endif
