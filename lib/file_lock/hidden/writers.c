/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/file_lock/hidden/writers.h"

#include <unistd.h>

#include "lib/file_lock/hidden/acl.h"

static const mode_t modes[] = {
	[WRITERS_SECRET] = 0600,      [WRITERS_USER] = 0644,  [WRITERS_PRIVATE_GROUP] = 0664,
	[WRITERS_OTHER_OWNER] = 0666, [WRITERS_GROUP] = 0664, [WRITERS_ALL] = 0666,
};

static bool is_private_group(gid_t group)
{
	return group == getegid() && group == geteuid();
}

struct writers writers_of(const char *path, const struct stat *st, enum mount_kind kind, uid_t user)
{
	bool is_own = st->st_uid == user;

	if (st->st_mode & S_IWOTH || acl_named_rights(path, st->st_mode, kind) & S_IWOTH)
		return (struct writers){ .kind = WRITERS_ALL };
	if (!(st->st_mode & S_IWGRP))
		return (struct writers){ .kind = is_own ? WRITERS_USER : WRITERS_OTHER_OWNER };
	if (is_private_group(st->st_gid))
		return (struct writers){ .kind = is_own ? WRITERS_PRIVATE_GROUP : WRITERS_ALL };
	return (struct writers){ .kind = WRITERS_GROUP, .group = st->st_gid };
}

struct writers writers_join(struct writers a, struct writers b)
{
	if (a.kind == WRITERS_GROUP && b.kind == WRITERS_GROUP && a.group != b.group)
		return (struct writers){ .kind = WRITERS_ALL };
	return a.kind >= b.kind ? a : b;
}

bool writers_are_admitted(struct writers w, const struct stat *st)
{
	if ((st->st_mode & modes[w.kind]) != modes[w.kind])
		return false;
	return w.kind != WRITERS_GROUP || st->st_gid == w.group || st->st_mode & S_IWOTH;
}

/* Returns false if the file's present group still needs it, or if this user is not in the new one. */
static bool give_to_group(gid_t group, int fd, const struct stat *st)
{
	if (st->st_gid == group)
		return true;
	if (st->st_mode & S_IWGRP && !is_private_group(st->st_gid))
		return false;
	return fchown(fd, (uid_t)-1, group) == 0;
}

/* The ACL is removed, because an inherited one could give a group or a guest fewer rights than all others have. */
bool writers_admit(struct writers w, int fd, const struct stat *st)
{
	if (w.kind == WRITERS_GROUP && !give_to_group(w.group, fd, st))
		w.kind = WRITERS_ALL;
	mode_t mode = (st->st_mode & modes[WRITERS_ALL]) | modes[w.kind];

	acl_remove(fd, mode);
	return fchmod(fd, mode) == 0;
}
