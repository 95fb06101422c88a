/* SPDX-License-Identifier: Apache-2.0 */
/*
 * folder: the private folder of a job's socket on this node. It holds no secret.
 *
 * Its owner keeps it locked with flock(2). So a folder that can be locked was left by a job that was killed, and the
 * user's next job on this node removes it.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_PARENT_FOLDER_H
#define PAXSHM_TOOLS_PAXSHMD_PARENT_FOLDER_H

#include "lib/job/job_settings.h"

/* Removes the stale folders beside `path`, which is absolute, and creates it. Returns the descriptor that holds its
 * lock; or -errno, explained in why[CONFIG_WHY]. */
int job_folder_create(const char *path, char *why);

/* Lets other steps of the job find the agent: lib/job/job_agents.h. Outside a batch job it does nothing. */
void job_folder_label(int fd, const struct job_settings *s);

/* Whether the job has an agent on this node that shares no locks with this one. */
bool job_folder_has_rival(const struct job_settings *s);

/* Removes the folder with its files, and closes `fd`. */
void job_folder_remove(const char *path, int fd);

#endif
