/* SPDX-License-Identifier: Apache-2.0 */
/*
 * by_rdma: verifies that an RDMA storm really used RDMA. A link falls back to TCP for a while after a fault, so the
 * storm could otherwise test only TCP. A run is inconclusive unless:
 *
 *   - each kind of fault was injected at least once while both ends of most links of every host reported RDMA;
 *   - each kind of partition dropped RDMA packets at such a time;
 *   - the RDMA devices sent more packets than TCP did.
 *
 * Call rig_start() and workload_begin() first. Without RDMA these functions do nothing.
 */
#ifndef PAXSHM_TESTS_STORM_BY_RDMA_H
#define PAXSHM_TESTS_STORM_BY_RDMA_H

#include "tests/storm/fault.h"

/* `bridge` names the network namespace with the bridge between the RDMA devices. It is NULL in other storms. */
void by_rdma_begin(const char *bridge);
/* Brings most links of every host back to RDMA, after all faults are undone. An agent waits longer after each fault
 * before it retries RDMA, so this reloads an agent whose links do not return soon. */
void by_rdma_restore(void);

void by_rdma_before_injection(void);
void by_rdma_after_injection(const struct injection *inj);
/* Returns whether this kind of fault has hit links that used RDMA. It is always true in a storm without RDMA. */
bool by_rdma_was_hit(const struct fault *f);

/* Prints the counts, and then expects every link to return to RDMA within a minute without help. */
void by_rdma_judge(void);

#endif
