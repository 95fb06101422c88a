/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_start: when the site's agent starts a space on this host.
 *
 *   - A host whose program asks for a space asks the voters. Any voter that has the space says so.
 *   - Each voter runs every space. On a new link, two voters tell each other which they have.
 *   - The site's leader decides that a space is new, and only when all voters have told it theirs. A majority is not
 *     enough: the missing voter could be the only one that remembers the space's tokens. Then all voters found the
 *     space's cluster at once.
 *
 * Every frame may be lost or repeated: programs ask again, and a voter's founding mark keeps it from founding twice.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_START_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_START_H

#include "net/link/link.h"
#include "shm/layout.h"
#include "tools/paxshmd/io/spaces/space_frame.h"

struct reactor;

#define SPACE_REQUESTS 64u

struct space_start {
	/* What programs here have asked for lately. Forgetting one only delays its error. */
	struct space_request {
		uint64_t space;
		uint64_t since_ns, asked_ns, seen_ns; /* when it was first wanted, last asked for, and last wanted */
		int account;                          /* as in struct account; -EAGAIN: not known yet */
		struct space_frame refusal;           /* the leader's last one */
	} requests[SPACE_REQUESTS];
	uint64_t told[HOSTS_MAX]; /* [voter]: `voters` of MSG_SPACES_TOLD on its present link; 0: none came */
	int accounts_fd;
};

int space_start_begin(struct reactor *r); /* 0 or -errno */

/* A program asks for an open space that does not run here. 0: the program should try again. Or -errno, explained in
 * why[CONFIG_WHY]. */
int space_start_wanted(struct reactor *r, uint64_t space, char *why);
void space_start_handle_accounts(struct reactor *r);

void space_start_link_up(struct reactor *r, uint16_t host);
bool space_start_take_frame(struct reactor *r, const struct link_event *event); /* false: the frame is another */

#endif
