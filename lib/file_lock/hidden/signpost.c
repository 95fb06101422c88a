/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/signpost.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "lib/file_lock/hidden/acl.h"

#define SIGNPOST ".paxshm-shared"
#define SIGNPOST_MODE 0755

static bool is_empty(DIR *directory)
{
	for (const struct dirent *entry; (entry = readdir(directory));)
		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
			return false;
	return true;
}

static bool has_entries(const char *path)
{
	DIR *directory = opendir(path);

	if (!directory)
		return false;
	bool has_any = !is_empty(directory);

	closedir(directory);
	return has_any;
}

/* Lets everybody copy a new signpost, whatever the umask is. A colleague could have given its name to a private
 * directory of this user meanwhile, so only an empty one is opened to others. */
static void make_readable(const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	if (fd < 0)
		return;
	DIR *directory = fdopendir(fd);

	if (!directory) {
		close(fd);
		return;
	}
	if (is_empty(directory)) {
		acl_remove(fd, SIGNPOST_MODE);
		(void)fchmod(fd, SIGNPOST_MODE);
	}
	closedir(directory);
}

static bool has_signpost(const struct tree *t, size_t directory)
{
	char path[HIDDEN_PATH_BYTES];

	return hidden_file_exists(tree_hidden_path(t, directory, SIGNPOST, path));
}

/* Returns the highest directory that this user and others can write, which may be the locked file itself, or 0. */
static size_t find_shared(const struct tree *t, const struct stat *of_file)
{
	if (t->shared)
		return t->shared;
	if (tree_locks_shared_directory(t, of_file) && !tree_is_public(of_file))
		return t->end;
	return 0;
}

bool signpost_leave(const struct tree *t, const struct stat *of_file, size_t lock_file)
{
	bool locks_foreign_directory = S_ISDIR(of_file->st_mode) && of_file->st_uid != t->user;
	size_t foreign = locks_foreign_directory ? t->end : t->foreign;
	char path[HIDDEN_PATH_BYTES];

	if (foreign <= lock_file || tree_is_private(t))
		return false;
	size_t shared = find_shared(t, of_file);

	if (shared <= lock_file || has_signpost(t, shared))
		return false;
	if (shared == t->end && !has_entries(t->path)) /* The holder may need it empty, as for git clone. */
		return false;
	if (mkdir(tree_hidden_path(t, shared, SIGNPOST, path), SIGNPOST_MODE) < 0)
		return false;
	make_readable(path);
	return true;
}

/* Below the mount point of a whole file system, a signpost without a shared lock file is only a copy or a remnant. */
static bool points_above_mount(const struct tree *t, size_t directory)
{
	bool may_have_unseen_parent = t->mount.is_part || directory == t->mount.point_len;

	return may_have_unseen_parent && has_signpost(t, directory);
}

size_t signpost_find(const struct tree *t, const struct stat *of_file)
{
	for (size_t at = t->first; at < t->end; at = tree_next(t, at))
		if (points_above_mount(t, at))
			return at;
	if (S_ISDIR(of_file->st_mode) && points_above_mount(t, t->end))
		return t->end;
	return 0;
}
