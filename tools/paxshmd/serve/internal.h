/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the files behind serve.h share. Each calls only those below it:
 *
 *   serve.c            the command line, and the cycles: enter, attend, leave
 *   server_enter.c     creates the cluster, continues a server that has ended, or joins as a new one
 *   server_attend.c    while the keeper runs: follows the roster, and chooses the voters
 *   server_hand_over.c an only voter that is stopped makes a spare the voter
 *   server.c           waiting, the roster, telling the user, and leaving
 *
 * Functions return 0; -EINTR after a signal to stop; -EAGAIN to leave and enter again; or another -errno, which is
 * explained in `why`.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SERVE_INTERNAL_H
#define PAXSHM_TOOLS_PAXSHMD_SERVE_INTERNAL_H

#include "tools/paxshmd/keeper/starter_guard.h"
#include "tools/paxshmd/parent/interfaces.h"
#include "tools/paxshmd/pool/member.h"
#include "tools/paxshmd/serve/server_log.h"

#define SERVE_LOCKS 16384u
#define SERVE_LEASE_S 10u

struct serve_options {
	char folder[CONFIG_PATH];
	const char *tmpdir;
	bool force, starter;
	uint32_t locks, lease_s; /* 0: not given */
	struct interface_choice listen;
};

struct serve {
	struct serve_options options;
	const char *name; /* of the cluster, for the user */
	int signal_fd;
	struct server_log log;
	char why[CONFIG_WHY];

	struct server self;
	/* Listens at the first address of `self` from before the roster lists it until the keeper has ended:
	 * predecessor.h. -1: none. */
	int listen_fd;
	bool is_listed;    /* the roster lists this process */
	uint64_t opens_ns; /* a new cluster admits no host before */
	struct member member;
	struct config config;
	struct keeper_child keeper;
	struct starter_guard starter;
};

int server_enter(struct serve *s);      /* 0: the roster lists this process, and its keeper runs */
int server_attend(struct serve *s);     /* never 0 */
void server_hand_over(struct serve *s); /* after a signal to stop, while the keeper runs */

/* ---- server.c ---- */

/* Sleeps for at most `ms`. */
int server_wait(struct serve *s, int ms);
void server_tell(const struct serve *s, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Returns whether this host has a lease. *ret is zeroed if the agent does not answer. */
bool server_ask_agent(struct serve *s, struct paxshm_status *ret);

/* As member_follow(). The agent renews leases only while this is called at least once a second. */
int server_follow_roster(struct serve *s);
int server_change_roster(struct serve *s, struct roster *next);      /* -EEXIST: another writer was first */
int server_find_self(const struct serve *s, const struct roster *r); /* the index of this process, or -1 */

/* Stops starter and keeper, and reports that in the roster. Takes what server_enter() has left half done, too. */
void server_leave(struct serve *s);

#endif
