/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peers: the options of the case `peers`.
 *
 * Used by: main.
 */
#ifndef PAXSHM_BENCH_PEERS_PEERS_H
#define PAXSHM_BENCH_PEERS_PEERS_H

#include "bench/harness/case.h"

/* The name of work, placement or peer i on the command line; NULL behind the last. */
const char *peers_work_name(unsigned i);
const char *peers_placement_name(unsigned i);
const char *peers_peer_name(unsigned i);

#endif
