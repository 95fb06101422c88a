/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_locks: tells the programs of a job where to lock files (lib/session/files.h). Each connection to
 * JOB_FILES_SOCKET or JOB_LOOK_SOCKET reads one line of job_channel.h:
 *
 *   ready NODES SPACE [SOCKET]   at the site's agent, or at JOB_FILES_MEMBER; the job has so many nodes
 *   private                      in the job's own cluster
 *   homeless                     there too, but with byte-range locks, because the default pool has no usable home
 *   absent                       nowhere yet, because there is no default pool. Only JOB_LOOK_SOCKET says this
 *   failed TEXT
 *
 * The first connection starts the node's member of the default pool, another `paxshmd --job`. This process is its
 * coordinator, and passes on the job's options for the network. Connections wait in the backlog until it is ready.
 * Only the member touches the home directory, which may hang.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_JOB_FILE_LOCKS_H
#define PAXSHM_TOOLS_PAXSHMD_JOB_FILE_LOCKS_H

#include <poll.h>
#include <stdint.h>
#include <sys/types.h>

#include "lib/job/job_settings.h"
#include "tools/paxshmd/job/channel.h"

#define FILE_LOCKS_FDS 3u

struct file_locks {
	const struct job_settings *settings;
	const struct channel *channel;
	int directory_fd, lock_fd, look_fd, member_fd; /* -1: none */
	pid_t member;
	enum join_mode mode; /* of that member */
	struct job_input input;
	const char *kind; /* of the answer; NULL: there is none yet */
	char words[JOB_LINE_MAX];
	uint64_t expires_ns; /* of the answer */
};

void file_locks_init(struct file_locks *f, const struct job_settings *settings, const struct channel *channel);
int file_locks_listen(struct file_locks *f, char *why);
/* Listens again if a logout or a cleaner of /tmp has removed the sockets. Call it every JOB_RESTORE_MS. */
void file_locks_restore(struct file_locks *f);

/* Call file_locks_attend() when one of these has an event. */
void file_locks_watch(const struct file_locks *f, struct pollfd ret[FILE_LOCKS_FDS]);
void file_locks_attend(struct file_locks *f);

void file_locks_terminate(const struct file_locks *f); /* passes SIGTERM on to the member */

/* Ends the member as the job's coordinator has ended this agent: without an order, it outlasts its programs. With
 * `waits`, this waits some seconds for it to leave the pool. */
void file_locks_end(struct file_locks *f, bool waits);

#endif
