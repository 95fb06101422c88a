/* SPDX-License-Identifier: Apache-2.0 */
/*
 * identity: who this process is for the agent. All pids, start times and uids in shared memory and in messages are
 * the agent's. A program in a container may have other ones, so the library never compares them with getpid() or
 * geteuid(), and looks such a pid up in /proc only if `foreign_pids` is false.
 */
#ifndef PAXSHM_LIB_CORE_IDENTITY_H
#define PAXSHM_LIB_CORE_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>

struct paxshm_session;

struct identity {
	uint64_t start;
	uint32_t pid, uid; /* all three are 0 in a session without a slot */
	bool foreign_pids; /* this process or its /proc is in another PID namespace than the agent */
};

/* Called when the session is opened: until it adopts a process, its row shows this one. */
struct identity identity_read(const struct paxshm_session *s);

#endif
