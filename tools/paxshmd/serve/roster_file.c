/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/serve/roster_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <sys/stat.h>

#include "lib/base/base.h"
#include "lib/base/job_options.h"
#include "tools/paxshmd/common/files.h"

#define PREFIX "roster."

const char *roster_file_name(const char *folder)
{
	const char *home = getenv("HOME");
	size_t len = home ? strlen(home) : 0;

	if (!len || strncmp(folder, home, len) != 0 ||
	    strncmp(folder + len, JOB_HOME_FOLDER, strlen(JOB_HOME_FOLDER)) != 0)
		return folder;
	return folder + len + strlen(JOB_HOME_FOLDER);
}

void roster_file_state_path(const char *folder, uint64_t state, char ret[CONFIG_PATH])
{
	snprintf(ret, CONFIG_PATH, "%s/state.%016" PRIx64, folder, state);
}

static const char *path_of(const char *folder, uint64_t generation, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%s/" PREFIX "%" PRIu64, folder, generation);
	return ret;
}

/* ---- reading ---- */

/* Whoever can read the key can take any lock, and whoever can write here can lead jobs into another cluster. */
static int check_private(int fd, const char *path, const char *folder, char *why)
{
	struct stat st;

	if (fstat(fd, &st))
		return because(why, -errno, "cannot read %s: %s", path, strerror(errno));
	if (st.st_uid != geteuid())
		return because(why, -EPERM, "%s belongs to another user (uid %u); use a folder of your own", path,
			       (unsigned)st.st_uid);
	if (st.st_mode & 077)
		return because(why, -EPERM,
			       "other users have access to %s, where the cluster's key is; run chmod go= %s, and "
			       "paxctl serve %s --force if they may have read the key",
			       path, path, roster_file_name(folder));
	return 0;
}

static uint64_t generation_of(const char *name)
{
	const char *digits = name + strlen(PREFIX);

	if (strncmp(name, PREFIX, strlen(PREFIX)) != 0 || digits[strspn(digits, "0123456789")] || strlen(digits) > 18)
		return 0;
	return strtoull(digits, NULL, 10);
}

/* Opening a directory makes an NFS client check its cache. It would remember a failed lookup of the next name for up to
 * a minute: nfs(5). */
static int find_latest(const char *folder, uint64_t *ret, char *why)
{
	DIR *dir = opendir(folder);
	const struct dirent *entry;
	int rc;

	*ret = 0;
	if (!dir)
		return errno == ENOENT ? 0 : because(why, -errno, "cannot open %s: %s", folder, strerror(errno));
	rc = check_private(dirfd(dir), folder, folder, why);
	while (!rc && (errno = 0, entry = readdir(dir)))
		*ret = MAX(*ret, generation_of(entry->d_name));
	if (!rc && errno)
		rc = because(why, -errno, "cannot read %s: %s", folder, strerror(errno));
	closedir(dir);
	return rc;
}

static int read_text(const char *path, const char *folder, char ret[ROSTER_TEXT_MAX], char *why)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), rc;
	size_t len = 0;
	ssize_t n = 0;

	if (fd < 0)
		return because(why, -errno, "cannot open %s: %s", path, strerror(errno));
	rc = check_private(fd, path, folder, why);
	while (!rc && (n = read(fd, ret + len, ROSTER_TEXT_MAX - 1 - len)) > 0)
		len += (size_t)n;
	if (n < 0)
		rc = because(why, -errno, "cannot read %s: %s", path, strerror(errno));
	ret[len] = '\0';
	close(fd);
	return rc;
}

static int parse(char *text, const char *path, const char *folder, struct roster *ret, char *why)
{
	int rc = roster_parse(text, ret);

	if (rc == -EPROTONOSUPPORT)
		return because(why, rc, "%s was written by a later version of paxshm; use that version here, too",
			       path);
	if (rc)
		return because(why, rc, "%s is damaged; create a new cluster with paxctl serve %s --force", path,
			       roster_file_name(folder));
	return 0;
}

int roster_file_read(const char *folder, struct roster *ret, char *why)
{
	char path[PATH_MAX], text[ROSTER_TEXT_MAX];
	uint64_t latest = 0;
	int rc = strlen(folder) <= ROSTER_FOLDER_MAX
			 ? find_latest(folder, &latest, why)
			 : because(why, -ENAMETOOLONG, "the path %s has more than %zu bytes; choose a shorter one",
				   folder, ROSTER_FOLDER_MAX);

	if (!rc && !latest)
		rc = because(why, -ENOENT,
			     "there is no cluster in %s; start it first, on a host that shares this folder: paxctl "
			     "serve %s &",
			     folder, roster_file_name(folder));
	if (!rc)
		rc = read_text(path_of(folder, latest, path), folder, text, why);
	if (!rc)
		rc = parse(text, path, folder, ret, why);
	explicit_bzero(text, sizeof(text));
	if (rc)
		memset(ret, 0, sizeof(*ret));
	ret->generation = latest;
	return rc;
}

/* ---- writing ---- */

static int write_text(int fd, const struct roster *r)
{
	char text[ROSTER_TEXT_MAX];
	size_t len = roster_format(r, text);
	ssize_t n = write(fd, text, len);
	int rc = n < 0 ? -errno : !len ? -ENOMEM : (size_t)n < len ? -ENOSPC : 0;

	explicit_bzero(text, sizeof(text));
	return rc || !fsync(fd) ? rc : -errno;
}

/* NFS may report a failure for a link that it has made, if it had to repeat the request: see O_EXCL in open(2). */
static int link_once(const char *from, const char *to)
{
	int rc = link(from, to) ? -errno : 0;
	struct stat st;

	return rc && !stat(from, &st) && st.st_nlink == 2 ? 0 : rc;
}

static int create(const char *folder, const struct roster *r, const char *path)
{
	char unfinished[PATH_MAX];
	int fd, rc;

	snprintf(unfinished, sizeof(unfinished), "%s/new.XXXXXX", folder);
	fd = mkostemp(unfinished, O_CLOEXEC);
	if (fd < 0)
		return -errno;
	rc = write_text(fd, r);
	close(fd);
	if (!rc)
		rc = link_once(unfinished, path);
	unlink(unfinished);
	return rc ? rc : files_sync_directory(folder);
}

static void remove_state(const char *folder, uint64_t state)
{
	char path[CONFIG_PATH];
	const struct dirent *entry;
	DIR *dir;

	roster_file_state_path(folder, state, path);
	dir = opendir(path);
	if (!dir)
		return;
	while ((entry = readdir(dir)))
		unlinkat(dirfd(dir), entry->d_name, 0);
	closedir(dir);
	rmdir(path);
}

int roster_file_write(const char *folder, const struct roster *before, struct roster *next, char *why)
{
	uint64_t generation = before->generation + 1, latest;
	char path[PATH_MAX];
	int rc = create(folder, next, path_of(folder, generation, path));

	if (rc)
		return because(why, rc, "cannot create %s: %s; this folder needs free space and hard links", path,
			       strerror(-rc));
	rc = find_latest(folder, &latest, why);
	if (rc)
		return rc;
	/* A writer that was stopped for long may find the name free again. */
	if (latest >= generation + ROSTER_KEPT) {
		unlink(path);
		return because(why, -EEXIST, "%s has changed meanwhile; try again", folder);
	}
	next->generation = generation;
	if (generation > ROSTER_KEPT)
		unlink(path_of(folder, generation - ROSTER_KEPT, path));
	for (unsigned i = 0; i < before->n_servers; i++)
		if (roster_find(next, before->servers[i].state) < 0)
			remove_state(folder, before->servers[i].state);
	return 0;
}
