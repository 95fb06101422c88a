/* SPDX-License-Identifier: Apache-2.0 */
/* peers: the values that the options of the case `peers` accept. */
#ifndef PAXSHM_BENCH_PEERS_PEERS_H
#define PAXSHM_BENCH_PEERS_PEERS_H

#include "bench/harness/case.h"

/* These return the command-line name of workload, placement or peer i, or NULL after the last. */
const char *peers_work_name(unsigned i);
const char *peers_placement_name(unsigned i);
const char *peers_peer_name(unsigned i);

#endif
