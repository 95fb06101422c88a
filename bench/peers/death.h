/* SPDX-License-Identifier: Apache-2.0 */
/* death: measures the time from SIGKILL to a holder until a waiting program on another host holds the lock. */
#ifndef PAXSHM_BENCH_PEERS_DEATH_H
#define PAXSHM_BENCH_PEERS_DEATH_H

#include "bench/peers/cell.h"

/* Starts the program that waits. */
struct series *death_series(struct cell *c);

/* Repeatedly starts and kills a holder for `ns`. If one death takes longer, later calls skip work to make up for it. */
void death_turn(struct cell *c, unsigned round, uint64_t ns);

#endif
