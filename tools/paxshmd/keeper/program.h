/* SPDX-License-Identifier: Apache-2.0 */
/*
 * program: the file from which agents are started. That is the file at the keeper's path, so that an update takes
 * effect with the next agent; if a new version cannot take over, it is the keeper's own program from then on.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_PROGRAM_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_PROGRAM_H

#include <limits.h>
#include <stdbool.h>

struct program {
	char path[PATH_MAX];
	bool own;
};

/* 0; or -errno, explained in why[CONFIG_WHY]. */
int program_find(struct program *ret, char *why);

/* The path that a child of the keeper executes. */
const char *program_file(const struct program *p);

/* Call this after an agent has failed. Returns true if that agent ran an updated file; later agents then run the
 * keeper's own program. */
bool program_fall_back(struct program *p);

#endif
