/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/disk/journal_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>

#include "lib/base/number.h"
#include "lib/file/path.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/files.h"

#define PREFIX "journal."
#define RESERVE_BYTES ((size_t)1 << 20)
#define NEXT_VOTERS_RESERVE "reserve"
#define OWN_RESERVE "reserve.2"

const char *journal_file_path(const char *directory, uint64_t journal, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%s/" PREFIX "%" PRIu64, directory, journal);
	return ret;
}

int journal_file_append(int fd, const struct journal_batch *b)
{
	return files_write(fd, b->w.bytes, b->w.len);
}

int journal_file_create(const char *directory, const struct journal_batch *first)
{
	char path[PATH_MAX];
	int fd =
		open(journal_file_path(directory, first->journal, path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	int rc = fd < 0 ? -errno : journal_file_append(fd, first);

	if (!rc)
		rc = files_sync_directory(directory);
	if (rc && fd >= 0) {
		close(fd);
		unlink(path);
	}
	return rc ? rc : fd;
}

int journal_file_tear(const char *directory, uint64_t journal, uint64_t size)
{
	char path[PATH_MAX];
	int fd = open(journal_file_path(directory, journal, path), O_WRONLY | O_CLOEXEC);
	int rc = fd < 0 || ftruncate(fd, (off_t)size + 1) || fsync(fd) ? -errno : 0;

	fd_close(&fd);
	return rc;
}

static int read_uncached(int fd, void **ret_bytes, size_t *ret_len)
{
	struct stat st;
	size_t len = 0;
	ssize_t n = 1;
	char *bytes;
	int rc;

	if (fstat(fd, &st))
		return -errno;
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	bytes = malloc((size_t)st.st_size + 1);
	if (!bytes)
		return -ENOMEM;
	while (len < (size_t)st.st_size && (n = read(fd, bytes + len, (size_t)st.st_size - len)) > 0)
		len += (size_t)n;
	if (n < 0) {
		rc = -errno;
		free(bytes);
		return rc;
	}
	*ret_bytes = bytes;
	*ret_len = len;
	return 0;
}

/* The read bypasses this host's cache. A stale size or page would look like a valid journal that ends earlier. */
int journal_file_read(const char *directory, uint64_t journal, void **ret_bytes, size_t *ret_len)
{
	char path[PATH_MAX];

	journal_file_path(directory, journal, path);
	path_refresh(path);
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	int rc = fd < 0 ? -errno : read_uncached(fd, ret_bytes, ret_len);

	fd_close(&fd);
	return rc;
}

/* Returns the highest journal number below `journal`, or 0. With `removes`, it also deletes all those journals. */
static uint64_t visit_below(const char *directory, uint64_t journal, bool removes)
{
	DIR *dir = opendir(directory);
	uint64_t latest = 0;

	if (!dir)
		return 0;
	for (const struct dirent *entry; (entry = readdir(dir));) {
		bool has_prefix = !strncmp(entry->d_name, PREFIX, strlen(PREFIX));
		uint64_t number;
		const char *end = has_prefix ? number_scan(entry->d_name + strlen(PREFIX), &number) : NULL;

		if (!end || *end || number >= journal)
			continue;
		latest = MAX(latest, number);
		if (removes)
			unlinkat(dirfd(dir), entry->d_name, 0);
	}
	closedir(dir);
	return latest;
}

uint64_t journal_file_latest(const char *directory, uint64_t below)
{
	return visit_below(directory, below, false);
}

void journal_file_remove_earlier(const char *directory, uint64_t journal)
{
	(void)visit_below(directory, journal, true);
}

/* ---- space ---- */

static const char *reserve_path(const char *directory, const char *name, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%s/%s", directory, name);
	return ret;
}

/* A reserve has random bytes, because a file system may compress. Twice its size is written first, so that it is only
 * created while as much space remains for the journal. */
static void make_reserve(const char *path)
{
	struct stat st;

	if (!stat(path, &st) && (size_t)st.st_size >= RESERVE_BYTES)
		return;
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	void *bytes = fd < 0 ? NULL : malloc(2 * RESERVE_BYTES);

	if (fd < 0)
		return;
	bool is_made = bytes && !sys_random(bytes, 2 * RESERVE_BYTES) && !files_write(fd, bytes, 2 * RESERVE_BYTES) &&
		       !ftruncate(fd, RESERVE_BYTES);

	free(bytes);
	close(fd);
	if (!is_made)
		unlink(path);
}

void journal_file_reserve_space(const char *directory)
{
	char path[PATH_MAX];

	make_reserve(reserve_path(directory, NEXT_VOTERS_RESERVE, path));
	make_reserve(reserve_path(directory, OWN_RESERVE, path));
}

/* A new voter always tries again: its roster and its journal are written at once, and either may free the space. */
bool journal_file_free_space(const char *directory, int error, bool is_new_voter)
{
	char path[PATH_MAX];

	if (!files_lack_space(error))
		return false;
	if (is_new_voter)
		unlink(reserve_path(directory, NEXT_VOTERS_RESERVE, path));
	return !unlink(reserve_path(directory, OWN_RESERVE, path)) || is_new_voter;
}

void journal_file_refresh(const char *directory, uint64_t journal)
{
	char path[PATH_MAX];

	utimensat(AT_FDCWD, journal_file_path(directory, journal, path), NULL, 0);
	utimensat(AT_FDCWD, reserve_path(directory, NEXT_VOTERS_RESERVE, path), NULL, 0);
	utimensat(AT_FDCWD, reserve_path(directory, OWN_RESERVE, path), NULL, 0);
}
