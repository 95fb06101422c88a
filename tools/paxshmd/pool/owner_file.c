/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/owner_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <sys/stat.h>

#include "lib/base/number.h"
#include "tools/paxshmd/common/files.h"

#define TIMES_APART_NS NS_PER_MS /* a rename sets both times of the directory, perhaps one after the other */

static const char *directory_of(const char *data, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%s/owner", data);
	return ret;
}

static const char *path_of(const char *data, const struct owner_name *n, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%s/owner/%" PRIu64 ".%" PRIu64 ".%" PRIu64 ".%" PRIu64, data, n->owner, n->count,
		 n->journal, n->slot);
	return ret;
}

static bool parse(const char *text, struct owner_name *ret)
{
	uint64_t *const fields[] = { &ret->owner, &ret->count, &ret->journal, &ret->slot };

	for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
		text = number_scan(text, fields[i]);
		if (!text || *text++ != (i + 1 < ARRAY_LEN(fields) ? '.' : '\0'))
			return false;
	}
	return true;
}

int owner_file_create(const char *data, const struct owner_name *name)
{
	char path[PATH_MAX];

	if (mkdir(directory_of(data, path), 0700) < 0)
		return -errno;
	int fd = creat(path_of(data, name, path), 0600);

	if (fd < 0 || close(fd) < 0)
		return -errno;
	return owner_file_sync(data);
}

void owner_file_remove(const char *data)
{
	char path[PATH_MAX];

	files_remove_directory(directory_of(data, path));
}

/* A listing during a rename may show both names, and then the higher count wins. If it shows neither, the result is
 * -EAGAIN. */
int owner_file_list(const char *data, struct owner_name *ret)
{
	char path[PATH_MAX];
	DIR *dir = opendir(directory_of(data, path));
	struct owner_name name;

	if (!dir)
		return -errno;
	ret->count = 0;
	for (const struct dirent *entry; errno = 0, (entry = readdir(dir));)
		if (parse(entry->d_name, &name) && name.count > ret->count)
			*ret = name;
	int rc = errno ? -errno : -EAGAIN;

	closedir(dir);
	return ret->count ? 0 : rc;
}

uint64_t owner_file_stamp(const char *data)
{
	char path[PATH_MAX];

	return files_times(directory_of(data, path)).modified_ns;
}

static bool was_set_back(const char *directory)
{
	struct file_times times = files_times(directory);

	return times.changed_ns > times.modified_ns + TIMES_APART_NS;
}

/* A copy that was made just after a rename shows only in `data`, which changes less often. */
bool owner_file_is_copy(const char *data)
{
	char path[PATH_MAX];

	return was_set_back(directory_of(data, path)) || was_set_back(data);
}

bool owner_file_remove_copy(const char *data, const struct owner_name *earlier)
{
	char path[PATH_MAX];

	if (unlink(path_of(data, earlier, path)))
		return false;
	owner_file_remove(data);
	return true;
}

int owner_file_rename(const char *data, const struct owner_name *from, const struct owner_name *to)
{
	char from_path[PATH_MAX], to_path[PATH_MAX];

	return rename(path_of(data, from, from_path), path_of(data, to, to_path)) ? -errno : 0;
}

void owner_file_refresh(const char *data, const struct owner_name *name)
{
	char path[PATH_MAX];

	utimensat(AT_FDCWD, path_of(data, name, path), NULL, 0);
}

int owner_file_sync(const char *data)
{
	char path[PATH_MAX];

	return files_sync_directory(directory_of(data, path));
}
