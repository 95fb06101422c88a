/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space: the names of spaces, and how a program asks the agent which spaces there are. A space is a cluster of its own
 * behind the socket, port and key of a site (docs/dev/design.md).
 */
#ifndef PAXSHM_SHM_SPACE_H
#define PAXSHM_SHM_SPACE_H

#include "shm/layout.h"

#define SPACES_MAX 1000u         /* of a site */
#define SPACES_OF_GROUPS_MAX 64u /* that are open in its configuration */

#define SPACE_DEFAULT "default"   /* the site's own tables; with default_space = user, SPACE_USER for ordinary users */
#define SPACE_USER "user"         /* stands for the caller's own space */
#define SPACE_USER_PREFIX "user-" /* the name of a user's space: this prefix, then the uid or user name */

/* A greeting for this space opens no session. The answer is a struct space_list, cut off behind its last row. */
#define SPACE_LIST "*"
#define WELCOME_SPACES 2

/* A space that admits the caller. Other users' spaces are listed only while they run on this host, as all do on a
 * voter. */
struct space_row {
	char name[NAME_BYTES];
	uint32_t uid, gid; /* the user or group that it admits; UINT32_MAX: none */
	uint32_t flags;    /* SPACE_ */
	union {
		uint32_t generation; /* of a space: see struct space_record */
		uint32_t spaces_max; /* in the row of the site's own tables: the setting `spaces` */
	};
};

#define SPACE_RUNS 1u    /* on this host. Opening a session in another space starts it */
#define SPACE_CALLERS 2u /* SPACE_DEFAULT means this space to the caller. It is listed even if it does not run */

struct space_list {
	struct welcome welcome; /* result: WELCOME_SPACES */
	struct space_row rows[1 + SPACES_MAX + SPACES_OF_GROUPS_MAX];
};

#endif
