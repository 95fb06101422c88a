/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file/tree.h"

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
		bool is_public = st.st_mode & S_ISVTX && st.st_mode & S_IWOTH;

		if (is_public || !t.end) {
			t = (struct tree){ .path = path, .mount = mount, .first = tree_next(&t, t.end), .end = t.end };
			is_temporary = is_public && mount.kind == MOUNT_LOCAL && !needs_top;
			continue;
		}
		is_sealed |= st.st_uid == geteuid() && !(st.st_mode & (S_IXGRP | S_IXOTH));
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
	*ret = t;
	return 0;
}
