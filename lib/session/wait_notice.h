/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wait_notice: a wait in a pool that has lasted five seconds prints one line if the voter or a holder does not answer,
 * or if the table is full, because users would take it for a hang. It prints a second one if that holder turns out to
 * be cut off. It reads only shared memory, and needs OPEN_EXPLAINS_WAITS.
 */
#ifndef PAXSHM_LIB_SESSION_WAIT_NOTICE_H
#define PAXSHM_LIB_SESSION_WAIT_NOTICE_H

#include <stdint.h>

#include "lib/job/cluster_kind.h"

struct wait_notice {
	const struct paxshm_session *session;
	const void *key;
	uint32_t key_len;
	bool is_name, is_told, knows_cut_off;
	/* The wait is measured in checks and not in time, so that a job prints no warning because of its own
	 * suspension. */
	uint32_t looks, looks_without_voter;
	uint64_t next_look_ns;
};

/* The waiter calls this at least about once a second. */
void wait_notice_look(struct wait_notice *n);

#endif
