/* SPDX-License-Identifier: Apache-2.0 */
/*
 * identity: the pid, start time and uid by which the agent knows this process. Shared memory and messages always have
 * these values as the agent sees them. A program in a container may see others, so the library never compares them with
 * getpid() or geteuid(), and looks such a pid up in /proc only if `foreign_pids` is false.
 */
#ifndef PAXSHM_LIB_SESSION_IDENTITY_H
#define PAXSHM_LIB_SESSION_IDENTITY_H

#include <stdint.h>

struct paxshm_session;

struct identity {
	uint64_t start;
	uint32_t pid, uid; /* all three are 0 in a session without a slot */
	bool foreign_pids; /* this process or its /proc is in another PID namespace than the agent */
};

/* Reads the identity from the session's row. Call it when the session is opened, because after paxshm_adopt() the row
 * shows the adopted process. */
struct identity identity_read(const struct paxshm_session *s);

#endif
