/* SPDX-License-Identifier: Apache-2.0 */
/*
 * background: starts a program under a name (run_name.h) as a daemon. It gets its own Unix session and none of the
 * caller's descriptors, reads /dev/null and writes to a file. It is no part of the caller's process tree
 * (process_tree.h). It stays in the caller's control group, so it ends with the Slurm step or the systemd unit.
 *
 * Used by: ensure.c, and a starter (start.c).
 */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_BACKGROUND_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_BACKGROUND_H

#include "tools/paxctl/common/output.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/starter/request.h"

struct background {
	const struct common *common;
	char **argv;
	const char *output;    /* a file; NULL: that of output_path() */
	const char *directory; /* where it runs; NULL: here */
	uint64_t grace_ms;
	bool restart;           /* if the name is taken, the guard waits for it; at most one per host, name and user */
	const char *job;        /* the batch job in which standbys are recruited; NULL: none */
	bool is_by_starter;     /* a starter starts the program for a caller on its own host */
	bool sends_environment; /* other hosts use this process's environment, not that of their starter */
	int lifeline;           /* as in struct stand_by */
	uint64_t recruited_for; /* as in struct stand_by; if set, the guard only queues, and the result is -EBUSY */
	char *last_argument;
};

/* Starts the program, and returns 0 once it is executed. Returns -EBUSY if another process has the name or is about to
 * start the program, -ETIMEDOUT if the start is still in progress, or another -errno. A positive result means that the
 * program ended at once, and is its `reason` as in struct paxshm_name_info. */
int background_start(const struct background *b, paxshm_session *s, const char *key, uint64_t deadline_ns);

/* Like background_start(), by the starter on `host`. Returns reply->rc; errors are also those of starter_call(). */
int background_start_on(const struct background *b, paxshm_session *s, const char *key, const char *host,
			uint64_t deadline_ns, struct starter_reply *reply);

/* Returns the path of the program's output file, which may be `path`. */
const char *background_output(const struct background *b, paxshm_session *s, const char *key,
			      char path[OUTPUT_PATH_MAX]);

#endif
