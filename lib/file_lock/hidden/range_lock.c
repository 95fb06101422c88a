/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A holder begins anew after it has created a shared lock file. So of two holders who create theirs at once, in
 * different directories, at least one finds the other's.
 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/range_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/file/path.h"
#include "lib/file_lock/hidden/directory_hold.h"
#include "lib/file_lock/hidden/pool_file.h"

#define PASSES_MAX 4

#define WHEN_IDLE "when the jobs that lock files here have ended"
#define FOR_READERS "; if nobody changes the file, run this under paxctl job --private; otherwise"
#define ASK_OUTSIDE "let somebody who can write that directory run once, with its path outside the container"
/* A writer outside the container, whom a higher file serves, must be able to write this one too. */
#define TOUCH_FOR_ALL "sh -c 'umask 0; touch \"$0\"'"
#define NO_ROOM "the file system or your quota has no room for a hidden file that excludes others; free some space"

/* One pass down the path. */
struct descent {
	const struct range_request *request;
	struct range_lock *lock;
	struct range_obstacle *obstacle;

	struct tree tree;
	struct stat of_file;    /* zeros if the file is absent */
	struct writers writers; /* of the file, and of the directories from the top down */
	size_t end;             /* as tree.end, but it includes the file itself if that is a directory */

	size_t served;    /* the highest directory whose shared lock file serves this holder; 0: none */
	size_t closed;    /* the lowest whose file does not; 0: none */
	bool had_no_room; /* for a new shared lock file */
};

static int begin_descent(struct descent *d)
{
	const char *path = d->request->path;
	const struct tree *t = &d->tree;
	int rc = tree_find(path, &d->tree);

	if (rc)
		return rc;
	int exists = tree_examine_file(path, &d->of_file);

	if (exists < 0)
		return exists;
	bool is_directory = S_ISDIR(d->of_file.st_mode) && path[1];

	d->writers = t->writers;
	if (exists)
		d->writers = writers_join(d->writers, writers_of(path, &d->of_file, t->mount.kind, t->user));
	d->end = is_directory ? t->end + 1 : t->end;
	return 0;
}

/* As tree_next(), but it also steps past a locked directory, with whose name the path ends. */
static size_t next_directory(const struct descent *d, size_t directory)
{
	return directory == d->tree.end ? d->end : tree_next(&d->tree, directory);
}

static bool is_shared_path(const struct descent *d)
{
	return !tree_is_private(&d->tree) && writers_include_others(d->writers);
}

/* ---- the shared lock files that exist ---- */

static void keep(struct range_lock *lock, struct range_hold *h)
{
	h->next = lock->holds;
	lock->holds = h;
	lock->stamp += h->stamp;
}

static bool needs_holder_files(const struct range_lock *lock)
{
	for (const struct range_hold *h = lock->holds; h; h = h->next)
		if (h->needs_holder_file)
			return true;
	return false;
}

/* Takes a second hold, by the inode, for a file with several hard links. Its paths have nothing else in common. */
static int take_inode(struct descent *d, struct lock_site site)
{
	struct range_hold *h;

	if (S_ISDIR(d->of_file.st_mode) || d->of_file.st_nlink < 2)
		return 0;
	site.file = hash_mix(d->of_file.st_ino);
	int rc = lock_file_take(&site, d->request, &h, d->obstacle);

	if (h)
		keep(d->lock, h);
	return hidden_file_is_out_of_reach(rc) ? -EAGAIN : rc;
}

static int take_existing(struct descent *d, size_t directory)
{
	const char *below = d->tree.path + directory;
	struct lock_site site = { .tree = &d->tree,
				  .directory = directory,
				  .writers = tree_writers_of_lock_file(&d->tree, directory, d->writers),
				  .file = hash_bytes(0, below, strlen(below)),
				  .path_has_holder_files = needs_holder_files(d->lock) };
	char path[HIDDEN_PATH_BYTES];
	struct range_hold *h;
	int rc = lock_file_take(&site, d->request, &h, d->obstacle);

	if (h) {
		keep(d->lock, h);
		if (!lock_file_serves(h))
			d->closed = directory;
		else if (!d->served)
			d->served = directory;
		if (rc)
			return rc;
		return take_inode(d, site);
	}
	if (!hidden_file_is_out_of_reach(rc))
		return rc;
	if (rc != -ENOENT && hidden_file_exists(tree_hidden_path(&d->tree, directory, SHARED_LOCK_FILE, path)))
		d->closed = directory;
	return 0;
}

static int take_all_existing(struct descent *d)
{
	for (size_t at = d->tree.first; at < d->end; at = next_directory(d, at)) {
		int rc = take_existing(d, at);

		if (rc)
			return rc;
	}
	if (S_ISDIR(d->of_file.st_mode) && is_shared_path(d) && directory_hold_is_taken(d->request))
		return -EBUSY;
	return 0;
}

/* ---- a new shared lock file ---- */

/* Returns -EAGAIN if this holder can use the file that has the shared lock file's name, and otherwise 0. */
static int use_existing(struct descent *d, size_t directory, const char *path, const struct stat *st)
{
	if (tree_is_intruder(&d->tree, directory, st))
		return 0;
	if (hidden_file_can_open(path, d->request->is_shared ? O_RDONLY : O_RDWR))
		return -EAGAIN;
	d->closed = directory;
	return 0;
}

/* Returns -EAGAIN if the directory now has a file that this holder can use, 0 if it cannot have one, or -errno. */
static int create_in(struct descent *d, size_t directory)
{
	struct writers writers = tree_writers_of_lock_file(&d->tree, directory, d->writers);
	char path[HIDDEN_PATH_BYTES];
	struct stat st = { 0 };

	if (access(tree_directory(&d->tree, directory, path), W_OK) < 0)
		return hidden_file_is_out_of_reach(-errno) ? 0 : -errno;
	tree_hidden_path(&d->tree, directory, SHARED_LOCK_FILE, path);
	if (lstat(path, &st) == 0)
		return use_existing(d, directory, path, &st);
	int rc = hidden_file_publish(path, "", writers);

	if (rc == 0)
		return -EAGAIN;
	if (rc == -EEXIST)
		return use_existing(d, directory, path, &st);
	if (hidden_file_has_no_room(rc)) {
		d->had_no_room = true;
		return 0;
	}
	return hidden_file_is_out_of_reach(rc) ? 0 : rc;
}

/* Returns whether the locked file is itself a directory, in which other users can write. */
static bool locks_shared_directory(const struct descent *d)
{
	const struct tree *t = &d->tree;
	bool is_directory = d->end != t->end;

	if (!is_directory || tree_is_private(t))
		return false;
	return writers_include_others(writers_of(t->path, &d->of_file, t->mount.kind, t->user));
}

/* Creates a shared lock file in the highest directory that allows it, above any that serves this holder already. A
 * locked directory gets one inside only as a last resort. Returns as create_in(). */
static int create_highest(struct descent *d)
{
	const struct tree *t = &d->tree;
	size_t end = d->served ? MIN(d->served, t->end) : t->end;

	for (size_t at = t->top; t->top && at < end; at = tree_next(t, at)) {
		int rc = create_in(d, at);

		if (rc)
			return rc;
	}
	if (!d->served && locks_shared_directory(d))
		return create_in(d, t->end);
	return 0;
}

/* Returns whether this holder should create a shared lock file. A file in a checkout may be deleted with it, so on a
 * shared path the holder wants one at the top, even if a lower one serves it. A lone user does not, because that would
 * slow down all of that user's other locks. Nor does a container that would be refused without the lower file, because
 * the new one would admit it to paths that have none. */
static bool wants_new_file(const struct descent *d)
{
	if (!d->served)
		return true;
	if (tree_may_hide_lock_file_of(&d->tree, &d->of_file))
		return false;
	return d->tree.top && d->served > d->tree.top && is_shared_path(d);
}

/* ---- holders who cannot be excluded ---- */

static int refuse(const struct descent *d, const char *problem, const char *command, size_t directory)
{
	char path[HIDDEN_PATH_BYTES];

	print_into(d->obstacle->why, HIDDEN_WHY_BYTES, "%s", problem);
	tree_hidden_path(&d->tree, directory, SHARED_LOCK_FILE, path);
	return hidden_file_advise(d->obstacle->why, command, path);
}

/* Returns the directory with the pool file of a user who can change the file and takes no byte-range locks, or 0.
 * Root owns the directories of groups, but does take them there. */
static size_t find_unaware_owner(const struct descent *d)
{
	const struct stat *last = &d->tree.of_last;
	bool can_write = last->st_mode & S_IWUSR || d->of_file.st_mode & S_IWUSR;
	bool is_for_group = last->st_uid == 0 && last->st_mode & (S_IWGRP | S_IWOTH);

	if (!can_write || is_for_group)
		return 0;
	return pool_file_find_owners(&d->tree);
}

/* The remedy names a directory that this user can write, if there is one, so that nobody else must be asked. */
static int refuse_container(const struct descent *d, const char *for_readers)
{
	const struct tree *t = &d->tree;
	size_t directory = t->top ? t->top : t->first;
	char path[HIDDEN_PATH_BYTES], problem[HIDDEN_WHY_BYTES];
	bool can_create = access(tree_directory(t, directory, path), W_OK) == 0;

	print_into(
		problem, sizeof(problem),
		"this container sees only a part of the file system, so other jobs do not exclude it yet%s " WHEN_IDLE
		", %s",
		for_readers, can_create ? "run once" : ASK_OUTSIDE);
	return refuse(d, problem, TOUCH_FOR_ALL, directory);
}

/* Refuses to create the first shared lock file of a path if others may hold the file without byte-range locks, or with
 * locks in a directory that this process cannot see. Their present holders would not notice the new file. */
static int check_unseen_holders(const struct descent *d)
{
	const struct tree *t = &d->tree;
	const char *for_readers = d->request->is_shared ? FOR_READERS : ";";
	char problem[HIDDEN_WHY_BYTES];
	size_t directory = find_unaware_owner(d);

	if (directory) {
		unsigned owner = t->of_last.st_uid;
		bool can_create = t->top == directory;

		print_into(problem, sizeof(problem),
			   "the jobs of user %u exclude no other user here yet%s " WHEN_IDLE ", %s", owner, for_readers,
			   can_create ? "run once" : "ask that user to run once");
		return refuse(d, problem, "touch", directory);
	}
	if (tree_may_hide_lock_file_of(t, &d->of_file))
		return refuse_container(d, for_readers);
	return 0;
}

static int refuse_closed_file(const struct descent *d, bool must_write)
{
	char path[HIDDEN_PATH_BYTES], problem[HIDDEN_WHY_BYTES];
	struct stat st;

	if (lstat(tree_hidden_path(&d->tree, d->closed, SHARED_LOCK_FILE, path), &st) < 0)
		return -EAGAIN;
	if (!S_ISREG(st.st_mode))
		return refuse(d, "the shared lock file is not a regular file; " WHEN_IDLE ", run", "rm -d", d->closed);
	/* A file that this writer can open fails to serve it only if the writer cannot create a holder file there. */
	if (must_write && hidden_file_can_open(path, O_RDWR))
		return refuse(d,
			      "this user cannot create a holder file beside the shared lock file; " WHEN_IDLE
			      ", ask the owner of that directory to run",
			      "rm", d->closed);
	print_into(problem, sizeof(problem), "this user cannot %s the shared lock file; ask its owner, user %u, to run",
		   must_write ? "write" : "read", (unsigned)st.st_uid);
	return refuse(d, problem, must_write ? "chmod a+rw" : "chmod a+r", d->closed);
}

static bool can_change_file(const struct descent *d)
{
	bool exists = d->of_file.st_mode;

	if (exists)
		return access(d->request->path, W_OK) == 0;
	return d->tree.top != 0;
}

/* Of those who find no room for a shared lock file, only the owner of a locked directory may go on, in order to delete
 * files there. That needs a pool or a site, which excludes the owner's jobs on other nodes. Somebody else may have
 * created the shared lock file meanwhile, so the owner looks again. */
static int go_on_without_room(struct descent *d)
{
	bool is_own_directory = S_ISDIR(d->of_file.st_mode) && d->of_file.st_uid == d->tree.user;
	struct range_hold *h;

	if (!is_own_directory || d->request->service.kind == SERVICE_JOB)
		return -ENOSPC;
	int rc = directory_hold_take(d->request, &h);

	if (h)
		keep(d->lock, h);
	if (rc == 0)
		return take_all_existing(d);
	return rc == -EBUSY ? rc : -ENOSPC;
}

/* Decides whether a holder may go on although no shared lock file serves it. */
static int check_unserved(struct descent *d)
{
	bool must_write = can_change_file(d) && !d->request->is_shared;
	bool writes_shared_path = must_write && is_shared_path(d);

	/* Read locks suffice for a holder who does not change the file. */
	if (!must_write && d->lock->holds)
		return 0;
	/* Any stranger can leave a file in a public directory, so that one counts only if others can write the path. */
	if (d->closed && (writes_shared_path || !tree_is_public_top(&d->tree, d->closed)))
		return refuse_closed_file(d, must_write);
	if (d->had_no_room && is_shared_path(d))
		return go_on_without_room(d);
	return 0;
}

/* ---- a child that is forked while a shared lock file is open would keep the lock for as long as it lives ---- */

static pthread_rwlock_t no_fork = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;

static void before_fork(void)
{
	pthread_rwlock_wrlock(&no_fork);
}

static void in_parent(void)
{
	pthread_rwlock_unlock(&no_fork);
}

static void in_child(void)
{
	no_fork = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
}

static void watch_forks(void)
{
	pthread_atfork(before_fork, in_parent, in_child);
}

/* ---- all steps ---- */

static int descend(struct descent *d)
{
	int rc = take_all_existing(d);

	if (rc || d->request->only_tests || !wants_new_file(d))
		return rc;
	bool has_found_no_file = !d->lock->holds && !d->closed;

	if (has_found_no_file)
		rc = check_unseen_holders(d);
	if (rc == 0)
		rc = create_highest(d);
	if (rc || d->served)
		return rc;
	return check_unserved(d);
}

/* Returns -EAGAIN if a shared lock file has appeared. */
static int take_all(const struct range_request *request, struct range_lock *lock, struct range_obstacle *obstacle)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct descent d = { .request = request, .lock = lock, .obstacle = obstacle };
	int rc = begin_descent(&d);

	if (rc)
		return rc;
	pthread_once(&once, watch_forks);
	pthread_rwlock_rdlock(&no_fork);
	rc = descend(&d);
	pthread_rwlock_unlock(&no_fork);
	return rc;
}

static void release_all(struct range_lock *lock, bool is_valid)
{
	while (lock->holds) {
		struct range_hold *h = lock->holds;

		lock->holds = h->next;
		lock_file_release(h, is_valid);
	}
}

static __attribute__((noinline)) void refresh_directories(const char *path)
{
	char copy[PATH_MAX];

	snprintf(copy, sizeof(copy), "%s", path);
	path_refresh(copy);
}

static int take_when_settled(const struct range_request *request, struct range_lock *lock,
			     struct range_obstacle *obstacle)
{
	for (int pass = 0; pass < PASSES_MAX; pass++) {
		*lock = (struct range_lock){ 0 };
		int rc = take_all(request, lock, obstacle);

		if (rc)
			release_all(lock, true);
		if (rc != -EAGAIN)
			return rc;
		refresh_directories(request->path);
	}
	return -EIO;
}

int range_lock_acquire(const struct range_request *request, struct range_lock *ret, struct range_obstacle *obstacle)
{
	struct range_lock lock;
	unsigned tries = 0;
	int rc;

	*obstacle = (struct range_obstacle){ .user = RANGE_LOCK_NO_USER, .why = HELD_ELSEWHERE };
	do
		rc = take_when_settled(request, &lock, obstacle);
	while (hidden_file_retry(&rc, &tries));
	if (hidden_file_has_no_room(rc)) {
		print_into(obstacle->why, sizeof(obstacle->why), NO_ROOM);
		return -EHOSTDOWN;
	}
	if (rc == -EBUSY && request->turn)
		turn_count_refusal(request->turn);
	if (rc == 0)
		*ret = lock;
	return rc;
}

static int replace(const struct range_request *request, struct range_lock *lock, bool is_valid,
		   struct range_obstacle *obstacle)
{
	struct range_lock renewed;
	int rc = range_lock_acquire(request, &renewed, obstacle);

	if (rc == 0) {
		release_all(lock, is_valid);
		*lock = renewed;
	}
	return rc;
}

static bool excludes_readers(const struct range_lock *lock)
{
	for (const struct range_hold *h = lock->holds; h; h = h->next)
		if (h->range.excludes_readers)
			return true;
	return false;
}

/* A writer that becomes a reader finds its own old lock in the way, and must first lock as a writer again. The second
 * replacement then takes the read lock, which lets other readers in. */
int range_lock_renew(const struct range_request *request, struct range_lock *lock, bool is_valid,
		     struct range_obstacle *obstacle)
{
	int rc = replace(request, lock, is_valid, obstacle);

	if (rc == 0 && excludes_readers(lock))
		(void)replace(request, lock, is_valid, obstacle);
	return rc;
}

static bool is_served(const struct range_lock *lock)
{
	for (const struct range_hold *h = lock->holds; h; h = h->next)
		if (lock_file_serves(h))
			return true;
	return false;
}

/* If some shared lock file serves this holder, only such files count. Another writer can take one of the others without
 * harm, because it must then wait at a file that serves. */
bool range_lock_is_held(const struct range_lock *lock)
{
	bool all_count = !is_served(lock);

	for (const struct range_hold *h = lock->holds; h; h = h->next)
		if ((all_count || lock_file_serves(h)) && lock_file_was_taken_by_other(h))
			return false;
	return true;
}

bool range_lock_has_lock_file(const struct range_lock *lock)
{
	for (const struct range_hold *h = lock->holds; h; h = h->next)
		if (!h->range.is_on_directory)
			return true;
	return false;
}

bool range_lock_release(struct range_lock *lock, bool is_valid)
{
	bool is_held = range_lock_is_held(lock);

	release_all(lock, is_valid);
	return is_held;
}
