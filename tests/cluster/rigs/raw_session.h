/* SPDX-License-Identifier: Apache-2.0 */
/* raw_session: a session by hand, without libpaxshm. Nothing here asserts, so a forked child may use it. */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_RAW_SESSION_H
#define PAXSHM_TESTS_CLUSTER_RIGS_RAW_SESSION_H

#include <stdbool.h>

#include "shm/layout.h"

int raw_connect(const char *socket); /* a descriptor, or -1 */
struct greeting raw_greeting(void);  /* one that is in order */

/* False: it was not let in. */
struct raw_session {
	int socket;
	uint32_t slot;
	const struct tables *tables;
	struct arena *arena;
	struct session_rings *rings;
};

bool raw_open(struct raw_session *ret, const char *socket);
bool raw_open_with(struct raw_session *ret, const char *socket, const struct greeting *g);
/* Tells the agent that something stands in the ring. */
void raw_announce(struct raw_session *s);
/* A request for `key`. */
struct ring_request raw_request(enum request_op op, uint32_t call, const char *key);

#endif
