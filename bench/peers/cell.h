/* SPDX-License-Identifier: Apache-2.0 */
/* cell: measures one workload on one lock service (peer), which is one cell of the result table. It starts the
 * programs, runs them in short time slices (turns), and counts the frames that they send. */
#ifndef PAXSHM_BENCH_PEERS_CELL_H
#define PAXSHM_BENCH_PEERS_CELL_H

#include "bench/peers/peer.h"

struct cell {
	const struct peer *peer;
	const struct pattern *pattern;
	unsigned programs;
	const struct peer_status *servers; /* servers whose frames are counted too; NULL: count none */
	pid_t leader;                      /* the server whose processor time is measured, or 0 */

	struct series *series;      /* cell_begin() sets this; it also collects the errors */
	pid_t pid[WORKERS_MAX + 1]; /* the programs' pids; MPI adds its server rank */
	unsigned pids;
	uint64_t frames, operations; /* totals of the turns in which frames could be counted */
	uint64_t leader_ns;
};

/* Starts the programs. The cell must stay where it is until cell_end(). */
void cell_begin(struct cell *c);

/* Lets the programs work for `ns`, and adds the result to this round. Returns false if the series has errors. */
bool cell_turn(struct cell *c, unsigned round, uint64_t ns);

/* Runs the programs for `ns` without recording, so that connections open and locks move to where they are used. */
void cell_warm_up(struct cell *c, uint64_t ns);

/* Ends the programs. Returns the series, which the caller frees. */
struct series *cell_end(struct cell *c);

/* Checks that the service's lock gives mutual exclusion, also between readers and writers. Sets *status on failure. */
bool cell_check(const struct peer *peer, struct peer_status *status);

/* Uses up to `keys` new keys per host, so that later new keys cause evictions. Sets *status on failure. */
bool cell_fill(const struct peer *peer, unsigned keys, struct peer_status *status);

#endif
