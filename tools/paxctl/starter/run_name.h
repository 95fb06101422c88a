/* SPDX-License-Identifier: Apache-2.0 */
/*
 * run_name: a name, and the program that runs under it, from the wait for the name to the end of its process tree. The
 * processes are those of `paxctl lock` (tools/README.md), but the program has a session of its own, and the
 * foreground process ends what a killed guard leaves behind.
 *
 *   queued  --> granted --> start --> runs --> ended --> the name is free
 *      ^           ^          ^                  |
 *      |           |          `--- back-off <----+  --restart
 *      `-----------`-- the name was lost <-------'  --restart; also after stop --next
 *
 * Used by: paxctl run, and background.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_RUN_NAME_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_RUN_NAME_H

#include "tools/paxctl/starter/request.h"
#include "tools/paxctl/supervise/lock_options.h"
#include "tools/paxctl/supervise/start_paths.h"

/* What a guard needs from the process that started it in the background. Zeroed for paxctl run, but for `paths`. */
struct run_caller {
	/* The caller's socket; 0: none. It is closed when the program is executed. Otherwise it gets an int32_t: -EBUSY
	 * if another process has the name, another -errno, or the reason why the program ended at once. */
	int tell;
	bool own_output; /* standard output is paxctl's own file, which is emptied for this program */
	struct start_paths paths;
	/* Of a permanent name that paxctl ensure or a starter has started; else NULL. The guard adds key and command, and
	 * asks other hosts for stand-bys with it (recruiter.h). */
	const struct starter_request *request;
	int lifeline;           /* as in struct stand_by */
	uint64_t recruited_for; /* the same */
};

/* Returns in another process, the guard: how the program ended, or an exit status of paxctl, both as of waitpid(), for
 * exit_like(). `last_argument`: of this process's command line, which is overwritten. */
int run_name(struct lock_options *options, const struct run_caller *caller, char *last_argument);

#endif
