/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_service: what only the agent of a space does. It listens nowhere, and receives its connections from the site's
 * agent (space_channels.h). On an observer it ends when no program needs it any more.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_IO_SPACE_SERVICE_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_IO_SPACE_SERVICE_H

#include <stdint.h>

struct reactor;

struct space_service {
	uint64_t begun_ns, check_at_ns;
	bool ends;
	bool cannot_join; /* the space cannot join its cluster soon, so programs get sessions without waiting */
};

void space_service_handle_channel(struct reactor *r);
uint64_t space_service_tick(struct reactor *r); /* once a turn; returns when to be called next */

#endif
