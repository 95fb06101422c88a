/* SPDX-License-Identifier: Apache-2.0 */
/* raw_session: a session that speaks the agent's protocol directly, without libpaxshm. Nothing here asserts, so a
 * forked child may use it. */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_RAW_SESSION_H
#define PAXSHM_TESTS_CLUSTER_RIGS_RAW_SESSION_H

#include <stdbool.h>

#include "shm/layout.h"

int raw_connect(const char *socket); /* returns a descriptor, or -1 */
struct greeting raw_greeting(void);  /* returns a valid greeting */

/* raw_open() and raw_open_with() fill this in. They return false if the agent has refused the session. */
struct raw_session {
	int socket;
	uint32_t slot;
	const struct tables *tables;
	struct arena *arena;
	struct session_rings *rings;
};

bool raw_open(struct raw_session *ret, const char *socket);
bool raw_open_with(struct raw_session *ret, const char *socket, const struct greeting *g);
/* Notifies the agent that the session's request ring contains requests. */
void raw_announce(struct raw_session *s);
struct ring_request raw_request(enum request_op op, uint32_t call, const char *key);

#endif
