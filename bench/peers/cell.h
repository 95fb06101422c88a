/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cell: one work on one peer, which is one cell of the table. It starts the programs, gives them turns, and counts
 * their frames.
 *
 * Used by: peers, death, mpi, tests.
 */
#ifndef PAXSHM_BENCH_PEERS_CELL_H
#define PAXSHM_BENCH_PEERS_CELL_H

#include "bench/peers/peer.h"

struct cell {
	const struct peer *peer;
	const struct pattern *pattern;
	unsigned programs;
	const struct peer_status *servers; /* whose frames are counted with those of the programs; NULL: none are */
	pid_t leader;                      /* whose processor time is measured; 0: nobody's */

	struct series *series;      /* set by cell_begin(); what goes wrong is among its errors */
	pid_t pid[WORKERS_MAX + 1]; /* of the programs; MPI has one more */
	unsigned pids;
	uint64_t frames, operations; /* of the turns in which frames could be counted */
	uint64_t leader_ns;
};

/* Starts the programs. The cell must stay where it is until cell_end(). */
void cell_begin(struct cell *c);

/* Lets the programs work for `ns`, and adds the result to this round. false: the series has errors. */
bool cell_turn(struct cell *c, unsigned round, uint64_t ns);

/* A turn that does not count, in which connections open and locks move to where they are used. */
void cell_warm_up(struct cell *c, uint64_t ns);

/* Ends the programs. Returns the series, which the caller frees. */
struct series *cell_end(struct cell *c);

/* Checks that the peer's lock excludes, also readers from writers. false: it has failed, as *status says. */
bool cell_check(const struct peer *peer, struct peer_status *status);

/* Takes at most `keys` fresh keys on each host, to fill what the host keeps. false: as cell_check(). */
bool cell_fill(const struct peer *peer, unsigned keys, struct peer_status *status);

#endif
