/* SPDX-License-Identifier: Apache-2.0 */
/*
 * launcher: on which nodes a job's agents run, and the shell commands that start them there.
 *
 * A launcher either runs once for each host, as ssh does, or once for many, and then copies its input to every agent.
 * Each run is a launch.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_LAUNCHER_H
#define PAXSHM_TOOLS_PAXCTL_JOB_LAUNCHER_H

#include <limits.h>

#include "lib/job/scheduler.h"
#include "tools/paxctl/job/hosts.h"
#include "tools/paxctl/job/slurm.h"

#define LAUNCHER_ARRIVED "arrived" /* the kind of a line that a node may write before its agent runs */
#define LAUNCHER_INSTALL "install paxshm in a directory that all nodes share"

struct launcher {
	enum launcher_kind kind;
	const struct scheduler *scheduler; /* the scheduler that provides it; NULL: it is paxctl's or the user's */
	const char *command;               /* with a placeholder, if the kind has one */
	const char *name;                  /* for messages */
	bool per_host;                     /* launch number N starts the agent of host number N */
	struct hosts hosts;
	unsigned launches;
	uint16_t launch_of[JOB_NODES_MAX];             /* for each host */
	struct slurm_step steps[SLURM_COMPONENTS_MAX]; /* LAUNCHER_SRUN: for each launch */
	char agent[PATH_MAX]; /* the absolute path of paxshmd, which is the same on all nodes */
};

/* Chooses the launcher and the nodes. `choice` is the argument of --launcher, or NULL for the batch system's default.
 * If `hosts` is empty, it is filled with the nodes of the batch job. On failure it prints the reason and returns
 * false. */
bool launcher_init(struct launcher *l, const char *choice);

/* Stores the absolute path of paxshmd. If there is none, it prints an error and returns false. */
bool launcher_find_agent(char ret[PATH_MAX]);

/* The command for /bin/sh, which the caller frees, or NULL without memory. */
char *launcher_command(const struct launcher *l, unsigned launch);
/* Returns whether the command of this launch executes the agent directly on this host, without a launcher. */
bool launcher_is_direct(const struct launcher *l, unsigned launch);

#endif
