/* SPDX-License-Identifier: Apache-2.0 */
/*
 * create: makes a pool, replaces one, or converts one of release 0.3.0. Each prepares a directory with the first journal
 * and an owner file without an owner, and then writes a roster that names it. Of several processes one succeeds.
 *
 * `r` is the latest roster, as roster_file_read() has left it. Functions return 0, and *r is the new roster; -EEXIST:
 * another writer was first; or another -errno, explained in why[CONFIG_WHY].
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_CREATE_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_CREATE_H

#include "tools/paxshmd/pool/roster.h"

#define POOL_LOCKS 16384u
#define POOL_LEASE_S 30u /* a command under a lock must outlast the loss of the voter's node */

struct pool_settings {
	uint32_t locks, lease_s; /* 0: the default */
	bool is_forced;          /* an earlier pool may have left no roster */
};

int pool_create(const char *directory, struct roster *r, const struct pool_settings *settings, char *why);

/* Replaces a pool whose owner file or roster is gone by one that begins with its newest complete journal. The settings count
 * only without a roster. */
int pool_restore(const char *directory, struct roster *r, const struct pool_settings *settings, char *why);

/* `r` is of 0.3.0. Tokens go on rising. A lease below `least_lease_s` is raised. -EPROTONOSUPPORT: a server may run. */
int pool_convert(const char *directory, struct roster *r, uint32_t least_lease_s, char *why);

#endif
