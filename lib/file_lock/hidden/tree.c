/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/tree.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

size_t tree_next(const struct tree *t, size_t directory)
{
	return directory + 1 + strcspn(t->path + directory + 1, "/");
}

char *tree_path(const struct tree *t, size_t directory, const char *name, char ret[HIDDEN_PATH_BYTES])
{
	snprintf(ret, HIDDEN_PATH_BYTES, "%.*s/%s", (int)directory, t->path, name);
	return ret;
}

/* A group with the user's own number is taken to be private. With an ACL, the group's bits are its mask. */
static bool others_can_write(const char *directory, const struct stat *st)
{
	if (st->st_uid != geteuid() || st->st_mode & S_IWOTH)
		return true;
	return st->st_mode & S_IWGRP && (st->st_gid != getegid() || st->st_gid != st->st_uid ||
					 getxattr(directory, "system.posix_acl_access", NULL, 0) > 0);
}

static bool is_public(const struct stat *st)
{
	return st->st_mode & S_ISVTX && st->st_mode & S_IWOTH;
}

static bool seals(const struct stat *st)
{
	return st->st_uid == geteuid() && !(st->st_mode & (S_IXGRP | S_IXOTH));
}

/* Returns 1 if the path is a directory that this user and another one can write, or could on another mount. Otherwise
 * it returns 0 or -errno. With the slash at its end, the path of a regular file fails without asking a data server. */
static int examine_file(const char *path, struct stat *ret)
{
	char directory[HIDDEN_PATH_BYTES];

	snprintf(directory, sizeof(directory), "%s/", path);
	if (stat(directory, ret) == 0) {
		if (!path[1] || is_public(ret) || seals(ret) || !others_can_write(directory, ret))
			return 0;
		if (access(directory, W_OK) == 0 || errno == EROFS)
			return 1;
	}
	return hidden_file_is_out_of_reach(-errno) ? 0 : -errno;
}

int tree_find(const char *path, bool needs_top, struct tree *ret)
{
	struct mount mount = place_find_mount(path);
	struct tree t = { .path = path, .mount = mount, .first = mount.point_len };
	char directory[HIDDEN_PATH_BYTES];
	bool is_sealed = false; /* no other user can pass a directory above */
	bool is_temporary = false;
	struct stat st;

	for (t.end = t.first; path[t.end]; t.end = tree_next(&t, t.end)) {
		if (stat(tree_path(&t, t.end, "", directory), &st) < 0) {
			if (!hidden_file_is_out_of_reach(-errno))
				return -errno;
			break;
		}
		if (is_public(&st) || !t.end) {
			t = (struct tree){ .path = path, .mount = mount, .first = tree_next(&t, t.end), .end = t.end };
			is_temporary = is_public(&st) && mount.kind == MOUNT_LOCAL && !needs_top;
			continue;
		}
		is_sealed |= seals(&st);
		bool has_colleagues = !is_sealed && others_can_write(directory, &st);

		if (t.has_colleagues || (!has_colleagues && (t.top || is_temporary)))
			continue;
		if (access(directory, W_OK) == 0) {
			t.top = t.end;
			t.of_top = st;
			t.has_colleagues = has_colleagues;
		} else if (!hidden_file_is_out_of_reach(-errno)) {
			return -errno;
		}
	}
	int rc = is_sealed || path[t.end] ? 0 : examine_file(path, &t.of_file);

	if (rc < 0)
		return rc;
	t.is_shared_directory = rc;
	t.meets_inside = rc && !t.has_colleagues && access(path, W_OK) == 0;
	*ret = t;
	return 0;
}

bool tree_may_be_shared_directory(const char *path)
{
	struct tree t = { 0 };

	return examine_file(path, &t.of_file) && (tree_find(path, false, &t) || t.is_shared_directory);
}
