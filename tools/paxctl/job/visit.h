/* SPDX-License-Identifier: Apache-2.0 */
/*
 * visit: paxctl --job ID, which looks at the agents of a running job from outside that job.
 *
 * A job's key is in no file, so its agents can be reached only through their sockets. On another node, paxctl therefore
 * runs itself again, in a new step of the job. Slurm decides who may do that.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_VISIT_H
#define PAXSHM_TOOLS_PAXCTL_JOB_VISIT_H

#include "tools/paxctl/common/paxctl.h"

#define VISIT_ARRIVED \
	"this-node" /* the hidden option of the paxctl in that step; its value is the caller's directory */

struct visit {
	const char *id;
	bool fills_screen; /* the command needs a terminal if the user has one */
};

bool visit_is_id(const char *text);

/* Returns only if the job has an agent on this node, which it then sets in `common`. Otherwise it runs `argv`, the
 * command with its arguments, on a node of the job, and exits with the command's status. */
void visit_job(const struct visit *visit, char **argv, struct common *common);

#endif
