/* SPDX-License-Identifier: Apache-2.0 */
/*
 * handshake: the first message of a program that connects to the agent's UNIX socket, whether the program may have a
 * session, and the answer. The agent trusts what the kernel says of the program over what the program says.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_HANDSHAKE_H
#define PAXSHM_TOOLS_PAXSHMD_IO_HANDSHAKE_H

#include "shm/layout.h"
#include "tools/paxshmd/common/process_identity.h"

struct agent_identity {
	const char *cluster, *host_name;
	uint32_t host;
	uint64_t time_ns; /* 0: unknown */
};

void handshake_read_namespaces(struct agent_identity *agent);

/* Checks that these bytes are a greeting for this site. Returns 0; or -errno, explained in why[CONFIG_WHY]. */
int handshake_read(const struct agent_identity *agent, const void *bytes, size_t len, struct greeting *ret, char *why);
/* Checks that the agent can serve a process in the namespaces of `pid`. It returns as handshake_read() does. */
int handshake_check(const struct agent_identity *agent, pid_t pid, const struct greeting *g, char *why);

struct welcome handshake_welcome_for(const struct agent_identity *agent, int result);

/* Sends the welcome with the session's descriptors: tables (read-only), arena, rings and liveness descriptor. With slot
 * 0 the client is a reader, which gets only tables and arena, both read-only. Returns 0 or -errno. */
int handshake_welcome(int socket, const struct agent_identity *agent, uint32_t slot, const int *fds, unsigned n);
/* The same for a space that does not exist, with empty tables and arena. */
int handshake_welcome_absent(int socket, const struct agent_identity *agent, const int fds[2]);
/* Sends WELCOME_QUEUED, or a refusal with -errno and its reason. Errors are ignored, because the client may have
 * ended. */
void handshake_answer(int socket, const struct agent_identity *agent, int result, const char *reason);

/* Returns a liveness descriptor for one client, or -errno. It is the lock file, with a read lock on LIVENESS_BYTE that
 * lasts until all copies of the descriptor are closed. A later keeper tests that lock to learn whether client processes
 * are left. */
int handshake_open_liveness(int liveness_fd);

#endif
