/* SPDX-License-Identifier: Apache-2.0 */
/*
 * by_rdma: a storm whose links go by RDMA, and what shows that they did. A link that met a fault stays with TCP for a
 * while, so a storm that left it there would be one over TCP. This must hold, or the run is void:
 *
 *   each kind of fault struck at least once while most links of every host went by RDMA, as the agents at both ends
 *   said; if it is a cut, it dropped packets of RDMA then; the RDMA devices sent more packets than TCP did.
 *
 * Used by: the storm. Under a started rig with a crew; asserts. In other storms all of it does nothing.
 */
#ifndef PAXSHM_TESTS_STORM_BY_RDMA_H
#define PAXSHM_TESTS_STORM_BY_RDMA_H

#include "tests/storm/fault.h"

/* `bridge`: the network namespace with the bridge between the devices. NULL: not such a storm. */
void by_rdma_begin(const char *bridge);
/* Makes most links of every host go by RDMA; all else must be made good. The agent that dials a link pauses for longer
 * after each fault, so it is reloaded unless the link returns soon. */
void by_rdma_restore(void);

void by_rdma_before_blow(void);
void by_rdma_after_blow(const struct blow *b);
/* Whether this kind has met links by RDMA. True in other storms. */
bool by_rdma_met(const struct fault *f);

/* Prints what was counted. Then every link must return to RDMA within a minute, by itself. */
void by_rdma_judge(void);

#endif
