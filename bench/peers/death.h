/* SPDX-License-Identifier: Apache-2.0 */
/*
 * death: the time from SIGKILL to a holder until a program on another host, which has waited, holds the lock.
 *
 * Used by: cell.
 */
#ifndef PAXSHM_BENCH_PEERS_DEATH_H
#define PAXSHM_BENCH_PEERS_DEATH_H

#include "bench/peers/cell.h"

/* Starts the program that waits. */
struct series *death_series(struct cell *c);

/* Starts and kills holders for `ns`. Where a death takes longer, the cell skips turns until it is within its time. */
void death_turn(struct cell *c, unsigned round, uint64_t ns);

#endif
