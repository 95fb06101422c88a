/* SPDX-License-Identifier: Apache-2.0 */
/*
 * state_fds: the descriptors of a host's agent state, and the values that go with them. The keeper hands them to each
 * agent and, through its fdstore (fdstore.h), to the next keeper, both times as messages of common/keeper_ipc.h.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_STATE_FDS_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_STATE_FDS_H

#include "tools/paxshmd/common/segments.h"
#include "tools/paxshmd/keeper/session_fds.h"

struct state_fds {
	int segment[AGENT_SEGMENTS];
	int config_fd; /* memfd with the configuration */
	/* listening sockets for programs and for other hosts; peer_fd -1: the cluster is one host */
	int client_fd, peer_fd;
	int liveness_fd;  /* the lock file, locked by all who use this state */
	uint64_t nonce;   /* random id of this state; until that exists, the id of the previous state */
	uint64_t heir_of; /* nonce of the previous state if none of its processes is left, else 0 */
	uint64_t gone_ns; /* see struct ipc_message; not passed to the next keeper */
	bool bootstrap;
	struct session_table sessions;
};

void state_fds_init(struct state_fds *s);

/* Closes the segments, the sessions and liveness_fd. */
void state_fds_drop(struct state_fds *s);
/* Closes everything. */
void state_fds_release(struct state_fds *s);

/* Sends the whole state. Returns the number of messages, or -errno. */
int state_fds_send(const struct state_fds *s, int socket);

/* Applies a message that state_fds_send() or an agent sent. Owns the descriptors from here on. */
void state_fds_take(struct state_fds *s, const struct ipc_message *m, int *fds, unsigned n);

/* Whether the state has all descriptors that an agent needs. The roles may be missing: they can be added. */
bool state_fds_complete(const struct state_fds *s);

#endif
