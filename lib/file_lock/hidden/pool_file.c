/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/pool_file.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/file/path.h"
#include "lib/file_lock/hidden/tree.h"

#define TEXT_BYTES (PATH_MAX + 256)
#define LOOKS 4
#define IDLE_US 2500000u /* a member that is left takes a free voter sooner */

#define IF_WRITABLE "do not exclude this program yet; when those that run now have ended, run once"
#define IF_READ_ONLY \
	"cannot exclude this program, because it cannot write the directory; lock as they do (see PAXSHM_POOL), " \
	"or if no other job changes the files, run it under: paxctl job --private"

struct pool_file {
	struct lock_service service; /* its directory points into `text` */
	uint64_t inode;              /* of the directory in which the file was created */
	char text[TEXT_BYTES];
};

/* Returns 0 or -errno. -ENXIO means that the file is no pool file of this user. */
static int read_pool_file(const char *path, struct pool_file *ret)
{
	struct stat st;
	ssize_t len = hidden_file_read(path, ret->text, sizeof(ret->text), &st);

	if (len < 0)
		return (int)len;
	const char *line_end = strchr(ret->text, '\n');

	/* NOLINTNEXTLINE(cert-err34-c): a number that overflows only names another service */
	int fields = sscanf(ret->text, "paxshm-pool %*u %" SCNx64 " %" SCNx64 " %" SCNx64, &ret->service.id,
			    &ret->service.place, &ret->inode);

	if (st.st_uid != geteuid() || fields != 3 || !line_end)
		return -ENXIO;
	ret->text[len - 1] = '\0';
	ret->service.directory = line_end + 1;
	return 0;
}

/* Returns the count in the name of the pool's owner file if that has no owner, and otherwise 0. */
static uint64_t count_if_free(const char *directory)
{
	char pattern[HIDDEN_PATH_BYTES];
	uint64_t count = 0;
	glob_t found = { 0 };

	snprintf(pattern, sizeof(pattern), "%s/data.*/owner/*", directory);
	if (!strpbrk(directory, "*?[\\") && glob(pattern, 0, NULL, &found) == 0 && found.gl_pathc == 1) {
		const char *name = strrchr(found.gl_pathv[0], '/') + 1;

		count = strncmp(name, "0.", 2) ? 0 : strtoull(name + 2, NULL, 10);
	}
	globfree(&found);
	return count;
}

static bool is_idle_or_gone(const struct lock_service *pool)
{
	if (*pool->directory != '/' || place_of_pool(pool->directory) != pool->place)
		return false; /* What this process sees at that path is not the pool. */
	if (path_exists_now(pool->directory) == 0)
		return true;
	uint64_t count = count_if_free(pool->directory);

	return count && usleep(IDLE_US) == 0 && count_if_free(pool->directory) == count;
}

/* Returns -EAGAIN if the file exists now, or another -errno. */
static int create_lock_file(const struct tree *t, size_t directory, const struct stat *of_directory)
{
	char path[HIDDEN_PATH_BYTES];

	int rc = hidden_file_publish(tree_path(t, directory, SHARED_LOCK_FILE, path), "", of_directory);

	return rc == 0 || rc == -EEXIST ? -EAGAIN : rc;
}

/* Returns 0 if the directory has no pool file of another service that may be in use, or as pool_file_decide(). */
static int pass_other(const struct tree *t, size_t directory, const struct lock_service *me, char *why)
{
	char path[HIDDEN_PATH_BYTES];
	struct pool_file other;
	struct stat st;
	int rc = read_pool_file(tree_path(t, directory, POOL_FILE, path), &other);

	if (rc || other.service.id == me->id)
		return hidden_file_is_out_of_reach(rc) ? 0 : rc;
	if (stat(tree_path(t, directory, "", path), &st) < 0)
		return -errno;
	bool is_stale =
		other.inode != st.st_ino || (me->place && other.service.place == me->place); /* copied, or renewed */

	tree_path(t, directory, POOL_FILE, path);
	rc = is_stale ? 0 : create_lock_file(t, directory, &st);
	if (is_stale || (rc == -EAGAIN && is_idle_or_gone(&other.service))) {
		unlink(path);
		return 0;
	}
	bool is_read_only = hidden_file_is_out_of_reach(rc); /* An idle pool could begin to write at any time. */

	print_into(why, HIDDEN_WHY_BYTES, "files here are locked through %s%.200s, whose jobs %s",
		   *other.service.directory ? "the pool " : "the site's agents", other.service.directory,
		   is_read_only ? IF_READ_ONLY : IF_WRITABLE);
	if (!is_read_only)
		hidden_file_advise_removal(why, path);
	return -EHOSTDOWN;
}

/* A container's pool file lies below the top. Above a top with colleagues, a pool file concerns other files. */
static int pass_others(const struct tree *t, const struct lock_service *me, char *why)
{
	int rc = 0;

	for (size_t at = t->has_colleagues ? tree_next(t, t->top) : t->first; at < t->end && rc == 0;
	     at = tree_next(t, at))
		rc = pass_other(t, at, me, why);
	return rc;
}

/* One that this user cannot open would exclude nobody. */
static bool has_lock_file(const struct tree *t)
{
	char path[HIDDEN_PATH_BYTES];

	for (size_t at = t->first; at < t->end; at = tree_next(t, at)) {
		int fd = hidden_file_open(tree_path(t, at, SHARED_LOCK_FILE, path), O_RDONLY, &(struct stat){ 0 });

		if (fd >= 0)
			close(fd);
		if (!hidden_file_is_out_of_reach(fd))
			return true;
	}
	return false;
}

/* Returns 0 if the top has the service's pool file, -EAGAIN if it has a new one, or -errno. -EEXIST: it has another
 * file. */
static int name_service(const struct tree *t, const struct lock_service *me)
{
	char path[HIDDEN_PATH_BYTES];
	struct pool_file found;
	int rc = read_pool_file(tree_path(t, t->top, POOL_FILE, path), &found);

	if (rc == 0 && found.service.id == me->id && found.inode == t->of_top.st_ino)
		return 0;
	if (rc == 0 && found.service.id == me->id)
		unlink(path); /* Other services would take it for a copy. */
	else if (rc != -ENOENT)
		return rc == 0 || hidden_file_is_out_of_reach(rc) ? -EEXIST : rc;
	snprintf(found.text, sizeof(found.text), "paxshm-pool 1 %016" PRIx64 " %016" PRIx64 " %" PRIx64 "\n%s\n",
		 me->id, me->place, (uint64_t)t->of_top.st_ino, me->directory);
	rc = hidden_file_publish(path, found.text, NULL);
	return rc == 0 || rc == -EEXIST ? -EAGAIN : rc;
}

/* Returns -EAGAIN after it has created a hidden file: only a later look shows whether another service did so too. The
 * order of the looks matters. A shared lock file suffices only if no other pool file is seen after it, and a pool file
 * only if no shared lock file is. */
static int look(const char *path, const struct lock_service *me, char *why)
{
	bool is_job = me->kind == SERVICE_JOB;
	struct tree t;
	int rc = tree_find(path, is_job, &t);

	if (rc || (is_job && !t.mount.has_locks))
		return rc ? rc : -ENOLCK;
	bool meets_others = t.has_colleagues || has_lock_file(&t);

	if ((rc = pass_others(&t, me, why)))
		return rc;
	if (meets_others)
		return t.has_colleagues || is_job ? RANGE_ON_TOP : RANGE_ON_EXISTING;
	if (!t.top)
		return RANGE_UNMARKED;
	rc = is_job ? -EEXIST : name_service(&t, me);
	if (rc == 0)
		return has_lock_file(&t) ? -EAGAIN : RANGE_NEEDLESS;
	if (rc == -EEXIST)
		rc = create_lock_file(&t, t.top, &t.of_top);
	/* Where this service can create no file, no other one of the user can. */
	return rc == -ENOSPC || rc == -EDQUOT || hidden_file_is_out_of_reach(rc) ? RANGE_UNMARKED : rc;
}

/* If the looks do not end, a strange file has the shared lock file's name, which range_lock_acquire() explains. */
static int decide(const char *path, const struct lock_service *me, char *why)
{
	char refreshed[PATH_MAX];
	int rc = -EAGAIN;

	snprintf(refreshed, sizeof(refreshed), "%s", path);
	for (int i = 0; i < LOOKS && rc == -EAGAIN; i++) {
		path_refresh(refreshed);
		rc = look(path, me, why);
	}
	return rc == -EAGAIN ? RANGE_ON_TOP : rc;
}

int pool_file_decide(const char *path, const struct lock_service *service, char why[HIDDEN_WHY_BYTES])
{
	unsigned tries = 0;
	int rc;

	do
		rc = decide(path, service, why);
	while (hidden_file_retry(&rc, &tries));
	return rc;
}
