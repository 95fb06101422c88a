/* SPDX-License-Identifier: Apache-2.0 */
/*
 * predecessor: whether a server of release 0.3.0 has ended, with its keeper and agent.
 *
 * Only then may its pool be converted (create.h). Silence proves nothing: an only voter that is merely unreachable goes
 * on granting locks to the jobs that reach it. There are three proofs:
 *
 *   - The process has written into the roster that it has ended.
 *   - It ran on this machine before the last boot.
 *   - It ran in this network namespace since the last boot, and its port is free. All three processes keep the
 *     listening socket open until they end. A pid would say less, because it names only one of them, and only in one
 *     pid namespace. With --starter, the starter's guard keeps it open too, until the programs that were started have
 *     ended.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_PREDECESSOR_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_PREDECESSOR_H

#include "tools/paxshmd/pool/roster.h"

struct place predecessor_place_here(void);
bool predecessor_has_ended(const struct server *s, const struct place *here);

#endif
