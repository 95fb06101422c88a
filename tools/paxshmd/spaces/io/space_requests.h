/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_requests: programs that wait for a space to start on this host. The site's agent checks their accounts, asks
 * the voters (space_start.h), and explains the delay or the refusal. It keeps no connection: the programs ask again.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_IO_SPACE_REQUESTS_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_IO_SPACE_REQUESTS_H

#include "shm/space.h"
#include "tools/paxshmd/spaces/ledger/space_question.h"

struct reactor;

struct space_requests {
	/* The spaces that programs on this host have asked for lately. Dropping an entry only delays an error
	 * message. */
	struct space_request {
		uint64_t space;
		uint64_t asked_ns, seen_ns; /* when the voters were last asked for it, and when it was last wanted */
		uint64_t since_ns; /* when the current wait began: for the account, or else with this `answer` */
		enum space_answer answer;
		bool has_account;
	} at[SPACES_MAX];
};

/* A program asks for an open space that does not run here. Returns 0: the program is read-only, and space_read_only.h
 * has a copy of `socket`; or -errno, explained in why[CONFIG_WHY]. -EAGAIN: the program should ask again. */
int space_requests_wanted(struct reactor *r, uint64_t space, int socket, const struct greeting *greeting,
			  bool is_administrator, char *why);

/* Whether the site's agent knows that this host has no quorum. An agent that has only just started does not know
 * yet. */
bool space_requests_is_cut_off(const struct reactor *r);

#endif
