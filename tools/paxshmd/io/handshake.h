/* SPDX-License-Identifier: Apache-2.0 */
/*
 * handshake: the first message of a program that connects to the agent's UNIX socket, whether the program may have a
 * session, and the answer. What the kernel says of the program counts, not what it says of itself.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_HANDSHAKE_H
#define PAXSHM_TOOLS_PAXSHMD_IO_HANDSHAKE_H

#include "shm/layout.h"
#include "tools/paxshmd/common/process_identity.h"

struct agent_identity {
	const char *cluster, *host_name;
	uint32_t host;
	uint64_t pid_ns, time_ns; /* 0: unknown */
};

void handshake_read_namespaces(struct agent_identity *agent);

/* Each returns 0; or -errno, explained in why[CONFIG_WHY]. Whether these bytes are a greeting for this site: */
int handshake_read(const struct agent_identity *agent, const void *bytes, size_t len, struct greeting *ret, char *why);
/* Whether the agent can serve that process: */
int handshake_check(const struct agent_identity *agent, pid_t pid, const struct greeting *g, char *why);

struct welcome handshake_welcome_for(const struct agent_identity *agent, int result);

/* Gives the client its session, with the descriptors tables (read-only), arena, rings, life; or, with slot 0, tables
 * and arena alone, both read-only. 0 or -errno. */
int handshake_welcome(int socket, const struct agent_identity *agent, uint32_t slot, const int *fds, unsigned n);
/* The same for a space that does not exist, with empty tables and arena. */
int handshake_welcome_absent(int socket, const struct agent_identity *agent, const int fds[2]);
/* WELCOME_QUEUED, or a refusal: -errno and its reason. The client may have ended: no error. */
void handshake_answer(int socket, const struct agent_identity *agent, int result, const char *reason);

/* A life descriptor for one client: the lock file, with a read lock on LIFE_BYTE that lasts until all copies of the
 * descriptor are closed. A later keeper learns from it whether processes are left. The descriptor or -errno. */
int handshake_open_life(int life_fd);

#endif
