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

#define TEXT_BYTES (PATH_MAX + 256)
#define LOOKS 4
#define IDLE_US 2500000u /* if a pool has a member, that takes over a free voter within this time */

#define WHEN_ENDED "; when those that run now have ended, run once"
#define IF_WRITABLE "do not exclude this program yet" WHEN_ENDED
#define IF_READ_ONLY \
	"cannot exclude this program, because it cannot write the directory; lock as they do (see PAXSHM_POOL), " \
	"or if no other job changes the files, run it under: paxctl job --private"
#define OTHER_VIEW \
	"some of your jobs see this directory at another path and under another name of its server, and do not " \
	"exclude this program yet" WHEN_ENDED

/* How a process sees the directory of a pool file. All three are hashes, and 0 in a file that lacks them. */
struct view {
	uint64_t place, path, source;
};

struct pool_file {
	struct lock_service service; /* its directory points into `text` */
	uint64_t inode;              /* of the directory in which the file was created */
	struct view view;            /* of the process that wrote it */
	char text[TEXT_BYTES];
};

static struct view view_of(const struct tree *t, size_t directory)
{
	return (struct view){ .place = place_in_mount(&t->mount, t->path, directory),
			      .path = hash_bytes(0, t->path, directory),
			      .source = t->mount.source };
}

/* Returns whether two holders of one service fail to exclude each other, because neither their paths nor their places
 * are equal. If both differ while the source does not, the directory was only renamed. That is always assumed on a
 * local disk, which has one source, although its number may change at a reboot. */
static bool shares_no_key(const struct tree *t, struct view a, struct view b)
{
	if (t->mount.kind == MOUNT_LOCAL || !a.source || !b.source)
		return false;
	return a.place != b.place && a.path != b.path && a.source != b.source;
}

/* Returns 0 or -errno. -ENXIO means that the file is no pool file of that owner. */
static int read_pool_file(const char *path, uid_t owner, struct pool_file *ret)
{
	struct stat st;
	ssize_t len = hidden_file_read(path, ret->text, sizeof(ret->text), &st);

	if (len < 0)
		return (int)len;
	char *line_end = strchr(ret->text, '\n');

	if (st.st_uid != owner || !line_end)
		return -ENXIO;
	*line_end = ret->text[len - 1] = '\0';
	ret->service.directory = line_end + 1;
	ret->view = (struct view){ 0 };

	/* NOLINTNEXTLINE(cert-err34-c): a number that overflows only names another service */
	int fields = sscanf(ret->text,
			    "paxshm-pool %*u %" SCNx64 " %" SCNx64 " %" SCNx64 " %" SCNx64 " %" SCNx64 " %" SCNx64,
			    &ret->service.id, &ret->service.place, &ret->inode, &ret->view.place, &ret->view.path,
			    &ret->view.source);

	return fields >= 3 ? 0 : -ENXIO;
}

/* ---- other services of this user ---- */

/* Returns the count in the name of the pool's owner file if that has no owner, and otherwise 0. */
static uint64_t count_if_free(const char *directory)
{
	char pattern[HIDDEN_PATH_BYTES];
	uint64_t count = 0;
	glob_t found = { 0 };

	snprintf(pattern, sizeof(pattern), "%s/data.*/owner/*", directory);
	bool has_wildcards = strpbrk(directory, "*?[\\");

	if (!has_wildcards && glob(pattern, 0, NULL, &found) == 0 && found.gl_pathc == 1) {
		const char *name = strrchr(found.gl_pathv[0], '/') + 1;

		if (!strncmp(name, "0.", 2))
			count = strtoull(name + 2, NULL, 10);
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

/* Turns the result of creating a hidden file into -EAGAIN if the file exists now, so that the caller looks again. */
static int look_again_if_present(int rc)
{
	if (rc == 0 || rc == -EEXIST)
		return -EAGAIN;
	return rc;
}

/* Returns -EAGAIN if the file exists now, or another -errno. */
static int create_lock_file(const struct tree *t, size_t directory)
{
	struct writers writers = tree_writers_of_lock_file(t, directory, t->writers);
	char path[HIDDEN_PATH_BYTES];
	int rc = hidden_file_publish(tree_hidden_path(t, directory, SHARED_LOCK_FILE, path), "", writers);

	return look_again_if_present(rc);
}

static void name_other_service(const struct lock_service *other, const char *consequence, char *why)
{
	const char *kind = *other->directory ? "the pool " : "the site's agents";

	print_into(why, HIDDEN_WHY_BYTES, "files here are locked through %s%.200s, whose jobs %s", kind,
		   other->directory, consequence);
}

/* Creates a shared lock file, so that the later holders of the other service take byte-range locks. Returns 0 if that
 * service has no holders now, and otherwise -EHOSTDOWN. `is_own` means that it is this service, seen at another path
 * and place. */
static int meet_other(const struct tree *t, size_t directory, const struct pool_file *other, bool is_own, char *why)
{
	char path[HIDDEN_PATH_BYTES];
	int rc = create_lock_file(t, directory);

	/* Without that file, even an idle pool could begin to write at any time, and would not notice this holder. */
	if (hidden_file_is_out_of_reach(rc)) {
		name_other_service(&other->service, IF_READ_ONLY, why);
		return -EHOSTDOWN;
	}
	tree_hidden_path(t, directory, POOL_FILE, path);
	if (rc == -EAGAIN && !is_own && is_idle_or_gone(&other->service)) {
		unlink(path);
		return 0;
	}
	if (is_own)
		print_into(why, HIDDEN_WHY_BYTES, OTHER_VIEW);
	else
		name_other_service(&other->service, IF_WRITABLE, why);
	return hidden_file_advise(why, "rm", path);
}

/* Returns 0 if the directory has no pool file of holders who may be unaware of this one, or as pool_file_decide(). */
static int pass_other(const struct tree *t, size_t directory, const struct lock_service *me, char *why)
{
	char path[HIDDEN_PATH_BYTES];
	struct pool_file other;
	struct stat st;
	int rc = read_pool_file(tree_hidden_path(t, directory, POOL_FILE, path), t->user, &other);

	if (rc)
		return hidden_file_is_out_of_reach(rc) ? 0 : rc;
	bool is_own = other.service.id == me->id;

	if (is_own && !shares_no_key(t, other.view, view_of(t, directory)))
		return 0;
	if (stat(tree_directory(t, directory, path), &st) < 0)
		return -errno;
	bool is_copy = other.inode != st.st_ino;
	bool was_renewed = !is_own && me->place && other.service.place == me->place;

	if (!is_copy && !was_renewed)
		return meet_other(t, directory, &other, is_own, why);
	unlink(tree_hidden_path(t, directory, POOL_FILE, path));
	return 0;
}

/* Checks every directory and not only the top, because the pool file of a container lies further down. */
static int pass_others(const struct tree *t, const struct lock_service *me, char *why)
{
	int rc = 0;

	for (size_t at = t->first; at < t->end && rc == 0; at = tree_next(t, at))
		rc = pass_other(t, at, me, why);
	return rc;
}

/* ---- other users ---- */

size_t pool_file_find_owners(const struct tree *t)
{
	char path[HIDDEN_PATH_BYTES];
	struct pool_file found;
	struct stat st;

	if (t->of_last.st_uid == t->user)
		return 0;
	for (size_t at = t->first; at < t->end; at = tree_next(t, at)) {
		if (read_pool_file(tree_hidden_path(t, at, POOL_FILE, path), t->of_last.st_uid, &found))
			continue;
		if (stat(tree_directory(t, at, path), &st) == 0 && st.st_ino == found.inode)
			return at;
	}
	return 0;
}

/* Returns whether the directory has a shared lock file, and true after an error. Even a file that this user cannot open
 * shows that others take byte-range locks, except in a public directory, where any stranger could have left it. */
static bool has_lock_file_in(const struct tree *t, size_t directory)
{
	char path[HIDDEN_PATH_BYTES];
	struct stat st;
	int fd = hidden_file_open(tree_hidden_path(t, directory, SHARED_LOCK_FILE, path), O_RDONLY, &st);

	if (fd >= 0) {
		close(fd);
		return !tree_is_intruder(t, directory, &st);
	}
	if (fd == -EACCES && !tree_is_public_top(t, directory))
		return hidden_file_exists(path);
	return !hidden_file_is_out_of_reach(fd);
}

static bool has_lock_file(const struct tree *t)
{
	for (size_t at = t->first; at < t->end; at = tree_next(t, at))
		if (has_lock_file_in(t, at))
			return true;
	return false;
}

/* Returns whether any user could create the absent file, as with `flock /tmp/job.lock`. */
static bool is_in_public_directory(const char *path)
{
	char directory[HIDDEN_PATH_BYTES];
	struct stat st;
	struct tree t;

	snprintf(directory, sizeof(directory), "%.*s/", (int)(strrchr(path, '/') - path), path);
	if (stat(directory, &st) < 0 || !tree_is_public(&st))
		return false;
	return tree_find(path, &t) < 0 || !tree_is_private(&t);
}

bool pool_file_misses(const char *path, uid_t user)
{
	char inside[HIDDEN_PATH_BYTES];
	struct stat st;
	struct tree t;
	int exists = tree_examine_file(path, &st);

	if (exists < 0)
		return true;
	if (!exists)
		return is_in_public_directory(path);
	snprintf(inside, sizeof(inside), "%s/" SHARED_LOCK_FILE, path);
	if (S_ISDIR(st.st_mode) && hidden_file_exists(inside))
		return true;
	if (!writers_include_others(writers_of(path, &st, place_find_mount(path).kind, user)))
		return false;
	return tree_find(path, &t) < 0 || !tree_is_private(&t);
}

/* ---- this service ---- */

static void describe_service(const struct tree *t, const struct lock_service *me, char ret[TEXT_BYTES])
{
	struct view view = view_of(t, t->top);

	snprintf(ret, TEXT_BYTES,
		 "paxshm-pool 1 %016" PRIx64 " %016" PRIx64 " %" PRIx64 " %016" PRIx64 " %016" PRIx64 " %016" PRIx64
		 "\n%s\n",
		 me->id, me->place, (uint64_t)t->of_top.st_ino, view.place, view.path, view.source, me->directory);
}

/* Returns whether the service must write its pool file again. Other services would take a file that names another inode
 * for a copy. After a rename of the directory, the recorded view is no longer that of any holder. */
static bool is_outdated(const struct tree *t, const struct pool_file *own)
{
	struct view view = view_of(t, t->top);

	if (own->inode != t->of_top.st_ino || !own->view.source)
		return true;
	return own->view.source == view.source && own->view.place != view.place && own->view.path != view.path;
}

/* Returns 0 if the top has the service's pool file, -EAGAIN if it has a new one, or -errno. -EEXIST: it has another
 * file. */
static int name_service(const struct tree *t, const struct lock_service *me)
{
	struct writers only_this_user = { .kind = WRITERS_USER };
	char path[HIDDEN_PATH_BYTES];
	struct pool_file found;
	int rc = read_pool_file(tree_hidden_path(t, t->top, POOL_FILE, path), t->user, &found);
	bool is_own = rc == 0 && found.service.id == me->id;

	if (is_own && !is_outdated(t, &found))
		return 0;
	if (!is_own && rc != -ENOENT) {
		bool has_other_file = rc == 0 || hidden_file_is_out_of_reach(rc);

		return has_other_file ? -EEXIST : rc;
	}
	describe_service(t, me, found.text);
	if (is_own)
		rc = hidden_file_replace(path, found.text, only_this_user);
	else
		rc = hidden_file_publish(path, found.text, only_this_user);
	return look_again_if_present(rc);
}

static bool may_meet_others(const struct tree *t, const struct lock_service *me)
{
	bool has_colleagues = !tree_is_private(t) && writers_include_others(t->writers);

	if (me->kind == SERVICE_JOB || has_colleagues || tree_may_hide_lock_file(t))
		return true;
	return has_lock_file(t) || pool_file_find_owners(t);
}

/* Returns -EAGAIN after it has created a hidden file: only a later look shows whether another service did so too. The
 * order of the looks matters. A shared lock file suffices only if no other pool file is seen after it, and a pool file
 * only if no shared lock file is. */
static int look(const char *path, const struct lock_service *me, char *why)
{
	struct tree t;
	int rc = tree_find(path, &t);

	if (rc)
		return rc;
	if (me->kind == SERVICE_JOB && !t.mount.has_locks)
		return -ENOLCK;
	bool meets_others = may_meet_others(&t, me);

	rc = pass_others(&t, me, why);
	if (rc)
		return rc;
	if (meets_others)
		return RANGE_NEEDED;
	if (!t.top || tree_is_public(&t.of_top))
		return RANGE_UNMARKED;
	rc = name_service(&t, me);
	if (rc == 0)
		return has_lock_file(&t) ? -EAGAIN : RANGE_NEEDLESS;
	if (rc == -EEXIST)
		rc = create_lock_file(&t, t.top);
	/* Where this service can create no file, no other one of the user can. */
	if (hidden_file_has_no_room(rc) || hidden_file_is_out_of_reach(rc))
		return RANGE_UNMARKED;
	return rc;
}

/* Looks until nothing changes any more. If that never happens, something that is no usable shared lock file has its
 * name. The answer is then RANGE_NEEDED, so that range_lock_acquire() explains the problem. */
static int decide(const char *path, const struct lock_service *me, char *why)
{
	char refreshed[PATH_MAX];
	int rc = -EAGAIN;

	snprintf(refreshed, sizeof(refreshed), "%s", path);
	for (int i = 0; i < LOOKS && rc == -EAGAIN; i++) {
		path_refresh(refreshed);
		rc = look(path, me, why);
	}
	return rc == -EAGAIN ? RANGE_NEEDED : rc;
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
