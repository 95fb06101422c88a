/* SPDX-License-Identifier: Apache-2.0 */
/* wait_limit: what ends a wait: a deadline, paxshm_cancel(), or a signal. */
#ifndef PAXSHM_LIB_CORE_WAIT_LIMIT_H
#define PAXSHM_LIB_CORE_WAIT_LIMIT_H

#include <errno.h>

#include "shm/atom.h"
#include "shm/sys.h"
#include "lib/base/base.h"

struct wait_limit {
	uint64_t deadline_ns;    /* CLOCK_MONOTONIC; NEVER: none */
	const uint32_t *cancels; /* counts paxshm_cancel(); NULL: the wait cannot be cancelled */
	uint32_t cancels_seen;   /* when the call began */
	bool *interrupted; /* set by the sleeper when a signal handler has run; NULL: signals do not end the wait */
};

static inline int wait_limit_over(struct wait_limit p)
{
	if (p.cancels && atom_load_seq_cst(p.cancels) != p.cancels_seen)
		return -ECANCELED;
	if (p.interrupted && *p.interrupted)
		return -EINTR;
	return p.deadline_ns != NEVER && sys_now_ns() >= p.deadline_ns ? -ETIMEDOUT : 0;
}

/* Whether a call returned one of these. */
static inline bool wait_limit_ended(int rc)
{
	return rc == -ETIMEDOUT || rc == -ECANCELED || rc == -EINTR;
}

#endif
