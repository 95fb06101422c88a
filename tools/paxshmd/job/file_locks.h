/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_locks: a job's own cluster grants no lock of a file, because other jobs use the same files. Its agent tells
 * programs where to take those: each connection to JOB_FILES_SOCKET reads "paxshm ready NODE SPACE SOCKET" or
 * "paxshm failed NODE TEXT". That is the site's agent, or a member of the default pool. The first connection starts
 * the member, whose coordinator this process is. So it gets the job's options, and ends with the job's agent.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_JOB_FILE_LOCKS_H
#define PAXSHM_TOOLS_PAXSHMD_JOB_FILE_LOCKS_H

#include <stdint.h>
#include <sys/types.h>

#include "lib/job/job_settings.h"
#include "tools/paxshmd/job/channel.h"

struct file_locks {
	const struct job_settings *settings;
	const struct channel *channel;
	int listen_fd, member_fd; /* -1: none */
	pid_t member;
	struct job_input input;
	const char *kind; /* of the answer; NULL: there is none yet */
	char words[JOB_LINE_MAX];
	uint64_t failed_ns;
};

int file_locks_listen(struct file_locks *f, char *why);
/* The descriptor to poll for programs; -1 while the member starts. Also poll `member_fd`. */
int file_locks_fd(const struct file_locks *f);
void file_locks_attend(struct file_locks *f);
/* Without `is_over`, the member serves until its holders have ended. */
void file_locks_end(struct file_locks *f, bool is_over);

#endif
