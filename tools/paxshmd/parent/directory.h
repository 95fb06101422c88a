/* SPDX-License-Identifier: Apache-2.0 */
/*
 * directory: the private directory of a job's socket on this node. It holds no secret.
 *
 * Its owner keeps it locked with flock(2). So a directory that can be locked was left by a job that was killed, and the
 * user's next job on this node removes it.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_PARENT_DIRECTORY_H
#define PAXSHM_TOOLS_PAXSHMD_PARENT_DIRECTORY_H

#include "lib/job/job_settings.h"

/* Removes the stale directories beside `path`, which is absolute, and creates it. Returns the descriptor that holds its
 * lock; or -errno, explained in why[CONFIG_WHY]. */
int job_directory_create(const char *path, char *why);

/* Creates the label by which other steps of the job find the agent (lib/job/job_agents.h). Outside a batch job it does
 * nothing. */
void job_directory_label(int fd, const struct job_settings *s);

/* Whether the job has an agent on this node that shares no locks with this one. */
bool job_directory_has_rival(const struct job_settings *s);

/* Removes the directory with its files, and closes `fd`. */
void job_directory_remove(const char *path, int fd);

#endif
