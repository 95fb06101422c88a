/* SPDX-License-Identifier: Apache-2.0 */
/*
 * predecessor: whether the process that the roster lists for a server has ended, with its keeper and agent.
 *
 * Only then may another process continue with that server's id and era file. Silence proves nothing: an only voter that
 * is merely unreachable goes on granting locks to the jobs that reach it. There are three proofs:
 *
 *   - The process has written into the roster that it has ended.
 *   - It ran on this machine before the last boot.
 *   - It ran in this network namespace since the last boot, and its port is free. All three processes keep the listening
 *     socket open until they end. A pid would say less, because it names only one of them, and only in one pid
 *     namespace. With --starter, so does the starter's guard, until the programs that were started have ended.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SERVE_PREDECESSOR_H
#define PAXSHM_TOOLS_PAXSHMD_SERVE_PREDECESSOR_H

#include "tools/paxshmd/pool/roster.h"

enum predecessor {
	PREDECESSOR_ENDED,
	PREDECESSOR_PORT_IN_USE, /* it ran here, and may still run */
	PREDECESSOR_UNKNOWN,
};

struct place predecessor_place_here(const char *host);
enum predecessor predecessor_check(const struct server *s, const struct place *here);

#endif
