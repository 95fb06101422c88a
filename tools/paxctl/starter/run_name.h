/* SPDX-License-Identifier: Apache-2.0 */
/*
 * run_name: waits for a name, and runs a program under it until its process tree has ended. The processes are those of
 * `paxctl lock` (tools/README.md), but the program has a session of its own, and the foreground process ends what a
 * killed guard leaves behind.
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
#include "tools/paxctl/starter/start_paths.h"

/* What a guard needs from the process that started it in the background. paxctl run sets only `paths`. */
struct run_caller {
	/* The caller's socket; 0: none. It is closed when the program is executed. Otherwise it gets an int32_t: -EBUSY
	 * if another process has the name, another -errno, or the reason why the program ended at once. */
	int tell;
	bool own_output; /* standard output is paxctl's own file, which is emptied for this program */
	uint32_t role;   /* further flags for paxshm_declare() */
	struct start_paths paths;
	/* The template of the requests for standbys (recruiter.h), to which the guard adds key and command. It is set
	 * for a permanent name that paxctl ensure or a starter has started, and NULL otherwise. */
	const struct starter_request *request;
	int lifeline;           /* as in struct stand_by */
	uint64_t recruited_for; /* as in struct stand_by */
};

/* Forks the guard, and returns only in it. The result is the program's status or paxctl's own, both encoded as by
 * waitpid(), for exit_like(). `last_argument` is the last string of this process's command line, which is
 * overwritten. */
int run_name(struct lock_options *options, const struct run_caller *caller, char *last_argument);

#endif
