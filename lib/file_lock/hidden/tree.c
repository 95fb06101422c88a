/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/file_lock/hidden/acl.h"

size_t tree_next(const struct tree *t, size_t directory)
{
	return directory + 1 + strcspn(t->path + directory + 1, "/");
}

bool tree_is_public(const struct stat *st)
{
	return st->st_mode & S_ISVTX && st->st_mode & S_IWOTH;
}

bool tree_is_public_top(const struct tree *t, size_t directory)
{
	return directory == t->top && tree_is_public(&t->of_top);
}

bool tree_is_private(const struct tree *t)
{
	return t->seal && t->seal_owner == t->user;
}

/* Root's directories are those of the system and of groups, and are usually the top of their tree. */
static bool is_of_colleague(const struct tree *t, const struct stat *st)
{
	return st->st_uid != 0 && st->st_uid != t->user && !tree_is_public(st);
}

/* A mount that only may be a bind counts for a user who can write there, and so can carry out the remedy. Readers would
 * be refused in whole exports. */
static bool counts_as_bind(const struct mount *m, bool can_write)
{
	return m->is_part || (m->may_be_part && can_write);
}

static bool begins_at_bound_directory(const struct tree *t)
{
	return counts_as_bind(&t->mount, t->top) && t->first == t->mount.point_len && t->first < t->end;
}

static bool is_file_itself_bound(const struct tree *t, const struct stat *of_file)
{
	bool is_mount_point = S_ISDIR(of_file->st_mode) && !t->path[t->mount.point_len];

	return is_mount_point && counts_as_bind(&t->mount, access(t->path, W_OK) == 0);
}

/* A lone user's container looks the same whether or not a colleague has a shared lock file above it. So a user who owns
 * a directory on the path is exempt, unless the path shows that a colleague works there. */
bool tree_may_hide_lock_file(const struct tree *t)
{
	if (!begins_at_bound_directory(t) || t->of_first.st_uid == 0 || tree_is_public(&t->of_first))
		return false;
	if (!t->has_own_directory)
		return true;
	if (tree_is_private(t))
		return false;
	if (!t->top)
		return t->has_shared_directory;
	bool is_in_colleagues_tree = t->mount.is_part && is_of_colleague(t, &t->of_first);

	if (is_in_colleagues_tree && writers_include_others(t->writers))
		return true;
	return is_of_colleague(t, &t->of_top) || is_of_colleague(t, &t->of_last);
}

bool tree_may_hide_lock_file_of(const struct tree *t, const struct stat *of_file)
{
	bool is_in_own_bound_directory = begins_at_bound_directory(t) && t->of_first.st_uid == t->user && t->user != 0;

	if (tree_may_hide_lock_file(t))
		return true;
	if (!is_of_colleague(t, of_file) || tree_is_private(t))
		return false;
	return is_in_own_bound_directory || is_file_itself_bound(t, of_file);
}

char *tree_directory(const struct tree *t, size_t directory, char ret[HIDDEN_PATH_BYTES])
{
	snprintf(ret, HIDDEN_PATH_BYTES, "%.*s/", (int)directory, t->path);
	return ret;
}

char *tree_hidden_path(const struct tree *t, size_t directory, const char *name, char ret[HIDDEN_PATH_BYTES])
{
	if (directory < t->seal)
		snprintf(ret, HIDDEN_PATH_BYTES, "%.*s/%s.%u", (int)directory, t->path, name, (unsigned)t->seal_owner);
	else
		snprintf(ret, HIDDEN_PATH_BYTES, "%.*s/%s", (int)directory, t->path, name);
	return ret;
}

bool tree_is_intruder(const struct tree *t, size_t directory, const struct stat *st)
{
	return directory < t->seal && st->st_uid != t->seal_owner && st->st_uid != 0;
}

/* Whoever can read a file can lock it, so a private path's file is secret wherever others could reach it. */
struct writers tree_writers_of_lock_file(const struct tree *t, size_t directory, struct writers writers)
{
	if (tree_is_private(t))
		return (struct writers){ .kind = directory < t->seal ? WRITERS_SECRET : WRITERS_USER };
	if (tree_is_public_top(t, directory))
		return (struct writers){ .kind = WRITERS_ALL };
	return writers;
}

/* This asks for no size or time, so Lustre needs no data server, and NFS writes nothing back. */
int tree_examine_file(const char *path, struct stat *ret)
{
	unsigned wanted = STATX_TYPE | STATX_MODE | STATX_UID | STATX_GID | STATX_INO | STATX_NLINK;
	struct statx found;

	if (statx(AT_FDCWD, path, 0, wanted, &found) == 0) {
		*ret = (struct stat){ .st_mode = found.stx_mode,
				      .st_uid = found.stx_uid,
				      .st_gid = found.stx_gid,
				      .st_ino = found.stx_ino,
				      .st_nlink = found.stx_nlink };
		return 1;
	}
	bool is_forbidden = errno == EPERM || errno == ENOSYS; /* as in some containers */

	if (is_forbidden && stat(path, ret) == 0)
		return 1;
	return hidden_file_is_out_of_reach(-errno) ? 0 : -errno;
}

/* ---- the walk from the mount point down. The directory at hand is t->end ---- */

static bool counts(const struct tree *t, const struct stat *st)
{
	bool has_file_as_entry = t->path[tree_next(t, t->end)] == '\0';

	if (t->end == 0)
		return false;
	return !tree_is_public(st) || t->mount.kind == MOUNT_LOCAL || has_file_as_entry;
}

/* Forgets the directory at hand, which does not count, and all directories above it. */
static void begin_below(struct tree *t)
{
	*t = (struct tree){ .path = t->path,
			    .mount = t->mount,
			    .user = t->user,
			    .first = tree_next(t, t->end),
			    .end = t->end,
			    .writers.kind = WRITERS_USER };
}

static bool seals(const struct tree *t, const char *directory, const struct stat *st)
{
	if (st->st_mode & (S_IXGRP | S_IXOTH))
		return false;
	return !(acl_named_rights(directory, st->st_mode, t->mount.kind) & S_IXOTH);
}

/* The first writable directory becomes the top. Root can write everywhere, and would so make one file for all users of
 * the file system. So root moves its top down to the first directory that others can write. */
static bool would_be_better_top(const struct tree *t, struct writers writers)
{
	if (!t->top)
		return true;
	bool top_is_roots_alone = t->user == 0 && !writers_include_others(t->writers) && !tree_is_public(&t->of_top);

	return top_is_roots_alone && writers_include_others(writers) && !tree_is_private(t);
}

static int add_directory(struct tree *t, const char *directory, const struct stat *st)
{
	if (!t->seal && seals(t, directory, st)) {
		t->seal = t->end;
		t->seal_owner = st->st_uid;
	}
	struct writers writers = writers_of(directory, st, t->mount.kind, t->user);

	if (would_be_better_top(t, writers)) {
		if (access(directory, W_OK) == 0) {
			t->top = t->end;
			t->of_top = *st;
		} else if (!hidden_file_is_out_of_reach(-errno)) {
			return -errno;
		}
	}
	if (t->top && !tree_is_public(st))
		t->writers = writers_join(t->writers, writers);
	if (t->end == t->first)
		t->of_first = *st;
	t->of_last = *st;
	t->has_shared_directory |= writers_include_others(writers) && !tree_is_public(st);
	t->has_own_directory |= st->st_uid == t->user;
	return 0;
}

int tree_find(const char *path, struct tree *ret)
{
	struct mount mount = place_find_mount(path);
	struct tree t = {
		.path = path, .mount = mount, .user = geteuid(), .first = mount.point_len, .writers.kind = WRITERS_USER
	};
	char directory[HIDDEN_PATH_BYTES];
	struct stat st;
	int rc = 0;

	for (t.end = t.first; path[t.end] && rc == 0; t.end = tree_next(&t, t.end)) {
		if (stat(tree_directory(&t, t.end, directory), &st) < 0) {
			if (!hidden_file_is_out_of_reach(-errno))
				rc = -errno;
			break;
		}
		if (counts(&t, &st))
			rc = add_directory(&t, directory, &st);
		else
			begin_below(&t);
	}
	if (rc == 0)
		*ret = t;
	return rc;
}
