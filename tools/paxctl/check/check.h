/* SPDX-License-Identifier: Apache-2.0 */
/* check: the parts of paxctl check. findings.c sends requests to a probe on each node, and judges the answers. */
#ifndef PAXSHM_TOOLS_PAXCTL_CHECK_CHECK_H
#define PAXSHM_TOOLS_PAXCTL_CHECK_CHECK_H

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/base/small_file.h"
#include "lib/file/path.h"
#include "tools/paxctl/common/paxctl.h"

/* The checks run in this order. flock comes last, because it hangs if its server is unreachable. */
enum check { NETWORK, SHARED, SPEED, SYNC, MODES, LINKS, RENAME, COUNTER, ABSENT, OPEN, FLOCK, CHECKS };
enum verdict { VERDICT_SKIPPED, VERDICT_OK, VERDICT_FAILED, VERDICT_WARNING };

struct probe_answer {
	unsigned wins, highest; /* the calls that succeeded, and the highest number that they wrote; SPEED: ms */
	char error[160];
};

struct findings {
	const char *directory, *paxctl;
	char scratch[PATH_MAX + 32]; /* the check's own subdirectory; the names of its files begin with "probe." */
	enum verdict verdicts[CHECKS];
	char texts[CHECKS][256];
	enum check running; /* CHECKS once all have finished */
};

/* Both may block for ever, and return an exit status. *f stays valid if the process is killed at any moment. */
int findings_collect(struct findings *f);
int probe_serve(char *scratch); /* a request is three bytes: the check, this node's number and that of all nodes */

#endif
