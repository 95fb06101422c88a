/* SPDX-License-Identifier: Apache-2.0 */
/*
 * nodes: chooses one coordinator on each machine. What MPI calls a node is a set of ranks that share memory, and a
 * machine may have several: with MPICH's MPIR_CVAR_NOLOCAL, for instance, each rank is one.
 */
#ifndef PAXSHM_LIB_GROUP_NODES_H
#define PAXSHM_LIB_GROUP_NODES_H

#include "lib/paxshm.h"

struct nodes {
	int32_t count; /* of machines */
	int32_t own;   /* the number of this one, if this rank is its coordinator; else -1 */
};

/* Collective among the nodes of the group. Returns 0 or -ECOMM. */
int nodes_find(const struct paxshm_group *g, struct nodes *ret);

#endif
