/* SPDX-License-Identifier: Apache-2.0 */
/* settings: what rank 0 decides for all agents of a group, and paxshm_join() for its agent, from the environment. */
#ifndef PAXSHM_LIB_OPEN_SETTINGS_H
#define PAXSHM_LIB_OPEN_SETTINGS_H

#include <stdint.h>

#include "lib/job/job_settings.h"
#include "lib/open/open.h"

struct settings {
	struct settings_of_ranks {
		uint32_t timeout_s; /* of the start */
		char socket[SOCKET_PATH_BYTES];
	} ranks;
	/* The settings of job_channel.h, up to "start". They contain the key, so only the first rank of each node gets
	 * them. They are sent as 32-bit words. */
	alignas(int32_t) char lines[704];
	bool is_in_job; /* as in struct job_settings */
};

/* Failures are explained to open_refuse(). */
int settings_make(struct settings *ret, int32_t nodes);
/* With POOL_NOWHERE, the agent is that of a job with one node. */
int settings_make_for_pool(struct settings *ret, const char *pool_directory, const char *shared_name,
			   enum join_mode mode, bool awaits_place, bool is_default);

#endif
