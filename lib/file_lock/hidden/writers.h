/* SPDX-License-Identifier: Apache-2.0 */
/*
 * writers: who besides this user can write a path, and which permissions let them all write a shared lock file.
 *
 * Used by: tree.c, lock_file.c and hidden_file.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_WRITERS_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_WRITERS_H

#include <sys/stat.h>

#include "lib/file/place.h"

/* Each kind includes those before it. */
enum writers_kind {
	WRITERS_SECRET,        /* only this user, and nobody else needs to read the shared lock file */
	WRITERS_USER,          /* only this user */
	WRITERS_PRIVATE_GROUP, /* the group with this user's own number, which is taken to have no other member */
	WRITERS_OTHER_OWNER,   /* another user, who is taken to be in the group if the path has one */
	WRITERS_GROUP,
	WRITERS_ALL, /* no single group describes them */
};

struct writers {
	enum writers_kind kind;
	gid_t group; /* for WRITERS_GROUP */
};

/* `st` describes the file or directory at `path`. Only its mode, owner and group are read. */
struct writers writers_of(const char *path, const struct stat *st, enum mount_kind kind, uid_t user);
struct writers writers_join(struct writers a, struct writers b);

static inline bool writers_include_others(struct writers w)
{
	return w.kind >= WRITERS_OTHER_OWNER;
}

/* Returns whether a file lets them all write it, and all others read it. */
bool writers_are_admitted(struct writers w, const struct stat *st);

/* Widens the permissions of an open file of this user to that, and removes its ACL. Returns whether it could. */
bool writers_admit(struct writers w, int fd, const struct stat *st);

#endif
