/* SPDX-License-Identifier: Apache-2.0 */
/* queue: reads from this host's tables which hosts wait for a name, and which starters run on them. */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_QUEUE_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_QUEUE_H

#include "lib/paxshm.h"

#define QUEUE_HOSTS 8u

struct queue {
	bool has_session, has_host; /* this session waits at its agent; its host waits in the cluster's queue */
	unsigned n;                 /* other hosts that wait, up to QUEUE_HOSTS */
	struct queued_host {
		char name[PAXSHM_NAME_BYTES];
		uint64_t starter_token; /* of this user's starter there; 0: there is none */
	} hosts[QUEUE_HOSTS];
};

/* Returns 0, or a negative errno if the tables are not recent; *ret is then unchanged. */
int queue_read(paxshm_session *s, const char *key, struct queue *ret);

bool queue_has(const struct queue *queue, const char *host);

/* Returns whether one of the starters in `queue` still runs. If so, its host has kept its lease since the queue was
 * read. */
bool queue_has_survivor(const struct queue *queue, paxshm_session *s);

#endif
