/* SPDX-License-Identifier: Apache-2.0 */
/*
 * collective: the collective operations of a group, all built from the one operation of struct paxshm_group. `among` is
 * PAXSHM_AMONG_RANKS or PAXSHM_AMONG_NODES. Each function returns -ECOMM if the operation fails.
 *
 * A rank sleeps while it waits. MPI would spin, and take the processor from the agent that the rank waits for.
 */
#ifndef PAXSHM_LIB_GROUP_COLLECTIVE_H
#define PAXSHM_LIB_GROUP_COLLECTIVE_H

#include "lib/paxshm.h"

#define COLLECTIVE_NOTHING INT32_MIN /* a rank's value for a word that another rank fills */
#define COLLECTIVE_NOBODY INT32_MAX

int collective_max(const struct paxshm_group *g, int among, int32_t *values, size_t count);
int collective_barrier(const struct paxshm_group *g);

/* Copies the bytes of the one rank that `sends` to the others. Their address and size are multiples of 4. */
int collective_share(const struct paxshm_group *g, int among, bool sends, void *bytes, size_t size);

/* Returns the lowest rank on which `fact` is true, or COLLECTIVE_NOBODY. */
int collective_first(const struct paxshm_group *g, bool fact);

/* Returns 0 if `rc` is 0 on all ranks. Otherwise every rank returns the error of the lowest rank that has one, and gets
 * its paxshm_open_reason() with the name of its node. */
int collective_agree(const struct paxshm_group *g, int rc);

#endif
