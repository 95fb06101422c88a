/* SPDX-License-Identifier: Apache-2.0 */
/*
 * background: a program under a name (run_name.h), started from here in the background: in a session of its own, with
 * nothing of the caller open, it reads /dev/null and writes to a file. It is no part of the caller's process tree
 * (process_tree.h). The caller's control group keeps it, so it ends with the Slurm step or the unit.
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
	bool restart;           /* if the name is taken, the guard stands by: one for each host, name and user */
	const char *job;        /* the batch job in which stand-bys are recruited; NULL: none */
	bool sends_environment; /* other hosts use this process's environment, not that of their starter */
	int lifeline;           /* as in struct stand_by */
	uint64_t recruited_for; /* the same: it only stands by, and the result is -EBUSY once it is queued */
	char *last_argument;
};

/* Starts the program, and returns 0 once it is executed. -EBUSY: another process has the name, or is about to start the
 * program. -ETIMEDOUT: the start goes on. Above 0: the reason why the program ended at once. Else another -errno. */
int background_start(const struct background *b, paxshm_session *s, const char *key, uint64_t deadline_ns);

/* Like background_start(), by the starter on `host`. Returns reply->rc; errors are also those of starter_call(). */
int background_start_on(const struct background *b, paxshm_session *s, const char *key, const char *host,
			uint64_t deadline_ns, struct starter_reply *reply);

/* Returns the path of the program's output file, which may be `path`. */
const char *background_output(const struct background *b, paxshm_session *s, const char *key,
			      char path[OUTPUT_PATH_MAX]);

#endif
