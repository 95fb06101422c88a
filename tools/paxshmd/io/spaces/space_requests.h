/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_requests: programs that wait for a space to start on this host. The site's agent checks their accounts, asks
 * the voters (space_start.h), and explains a refusal.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_REQUESTS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_REQUESTS_H

#include <stdint.h>

struct reactor;

#define SPACE_REQUESTS 64u

struct space_requests {
	/* What programs here have asked for lately. Forgetting one only delays its error. */
	struct space_request {
		uint64_t space;
		uint64_t since_ns, asked_ns, seen_ns; /* when it was first wanted, last asked for, and last wanted */
		int account;                          /* as in struct account; -EAGAIN: not known yet */
	} at[SPACE_REQUESTS];
	int accounts_fd;
};

int space_requests_begin(struct reactor *r); /* 0 or -errno */

/* A program asks for an open space that does not run here. 0: the program should try again. Or -errno, explained in
 * why[CONFIG_WHY]. */
int space_requests_wanted(struct reactor *r, uint64_t space, char *why);
void space_requests_handle_accounts(struct reactor *r);

#endif
