/* SPDX-License-Identifier: Apache-2.0 */
/* settings: the first lines of lib/job/job_channel.h, checked. */
#ifndef PAXSHM_TOOLS_PAXSHMD_JOB_SETTINGS_H
#define PAXSHM_TOOLS_PAXSHMD_JOB_SETTINGS_H

#include "lib/job/job_channel.h"
#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/job/interfaces.h"

struct job_settings {
	bool greeted, report;
	char cluster[NAME_BYTES];
	struct tls_keys keys;
	char join[CONFIG_PATH];              /* "": the job has a cluster of its own */
	char shared[JOB_SHARING_NAME_BYTES]; /* "": only the coordinator keeps this agent */
	char folder[CONFIG_SOCKET];
	uint32_t nodes, locks; /* locks 0: the default */
	struct interface_choice listen;
};

/* Takes one line into *s, which begins zeroed. 0: more must follow; 1: that was the last; or -EINVAL, explained in
 * why[CONFIG_WHY]. */
int job_settings_take(struct job_settings *s, const char *line, char *why);

#endif
