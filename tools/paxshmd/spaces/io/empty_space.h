/* SPDX-License-Identifier: Apache-2.0 */
/*
 * empty_space: the shared memory that programs read in place of a space that does not exist (space_read_only.h). Its
 * tables have no locks and no names, and show the hosts, the leader and the lease of the site.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_IO_EMPTY_SPACE_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_IO_EMPTY_SPACE_H

#include "shm/segment.h"
#include "tools/paxshmd/config/config.h"

struct empty_space {
	struct segment tables;
	int fds[2]; /* for programs: tables and arena, both read-only */
};

/* 0 or -errno. The caller releases it in both cases. */
int empty_space_init(struct empty_space *e, const struct config *site, uint64_t space);
void empty_space_release(struct empty_space *e);

/* Copies the site's hosts, leader and lease into the tables. `absent_ns` is a time at which the space is known not to
 * have existed. With 0 nothing is known, and programs find no quorum. */
void empty_space_update(struct empty_space *e, const struct tables *site, uint64_t absent_ns);

#endif
