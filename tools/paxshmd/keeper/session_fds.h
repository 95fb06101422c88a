/* SPDX-License-Identifier: Apache-2.0 */
/* session_fds: the descriptors of each session, which the keeper holds for the next agent. */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_SESSION_FDS_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_SESSION_FDS_H

#include <stdint.h>

#include "tools/paxshmd/common/keeper_ipc.h"

struct session_fds {
	bool used, welcomed;
	int rings, socket;     /* socket -1: closed */
	int pidfd[IPC_PIDFDS]; /* -1: none */
	uint32_t pid, uid;
};

/* Only the slots up to `high` are initialized, so a keeper with few sessions touches little of it. */
struct session_table {
	uint32_t high;
	struct session_fds at[SESSIONS_MAX + 1]; /* by slot */
};

void session_fds_init(struct session_table *sessions);
/* Closes the descriptors of all sessions. */
void session_fds_release(struct session_table *sessions);
unsigned session_fds_count(const struct session_table *sessions);
/* Returns how many descriptors the sessions have in total. */
unsigned session_fds_descriptors(const struct session_table *sessions);

/* Handles a message about a session, of an agent or of session_fds_send(): keeps the descriptors that belong to it, and
 * closes the others. */
void session_fds_handle(struct session_table *sessions, const struct ipc_message *m, int *fds, unsigned n);

/* Sends one message for each session, with its descriptors. Returns the number of sessions, or -errno. */
int session_fds_send(const struct session_table *sessions, int control);

#endif
