/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/range_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "lib/file_lock/hidden/byte_range.h"
#include "lib/file_lock/hidden/holder_record.h"
#include "lib/once/marker.h"
#include "lib/file/path.h"
#include "lib/file_lock/hidden/tree.h"

#define HOLDER_TEXT_BYTES 40u

#define WHEN_IDLE "; when the jobs that lock files here have ended, run"
#define OTHERS_HAVE_LOCKS "another pool has locked this file with byte-range locks, which do not work here" WHEN_IDLE
#define STRANGE_FILE "the shared lock file is not a regular file" WHEN_IDLE
#define HELD_ELSEWHERE "held in another pool"
#define NO_SPACE "the file system or your quota has no room for a hidden file that excludes others; free some space"

struct range_hold {
	struct range_hold *next;
	struct byte_range range;
	pid_t process;
	uint64_t stamp;
	bool is_recorded, has_holder_file;
	char path[]; /* of the shared lock file */
};

/* NFS would read records from its cache, and write whole pages over those of other clients. */
static int open_lock_file(const char *path, const struct mount *m, int flags)
{
	bool is_nfs = m->kind == MOUNT_NFS3 || m->kind == MOUNT_NFS4;

	return hidden_file_open(path, flags | (is_nfs ? O_DIRECT : 0), &(struct stat){ 0 });
}

static int refuse(struct range_obstacle *obstacle, const char *reason, const char *file_to_remove)
{
	snprintf(obstacle->why, sizeof(obstacle->why), "%s", reason);
	if (file_to_remove)
		hidden_file_advise_removal(obstacle->why, file_to_remove);
	return -EHOSTDOWN;
}

static int held_by(struct range_obstacle *obstacle, uid_t user)
{
	obstacle->user = user;
	if (user != RANGE_LOCK_NO_USER)
		snprintf(obstacle->why, sizeof(obstacle->why), HELD_ELSEWHERE ", by user %u", (unsigned)user);
	return -EBUSY;
}

/* ---- holder files ---- */

static void describe_holder_file(const struct range_hold *h, char path[HIDDEN_PATH_BYTES], char text[HOLDER_TEXT_BYTES])
{
	snprintf(path, HIDDEN_PATH_BYTES, "%s-%016" PRIx64, h->path, h->range.file);
	snprintf(text, HOLDER_TEXT_BYTES, "paxshm-holder 1 %016" PRIx64 "\n", h->range.service);
}

/* A reader only looks for a holder file, and so does a writer who cannot create one. */
static int take_holder_file(struct range_hold *h, struct range_obstacle *obstacle)
{
	char path[HIDDEN_PATH_BYTES], mine[HOLDER_TEXT_BYTES], found[HOLDER_TEXT_BYTES] = "";
	struct stat st = { .st_uid = RANGE_LOCK_NO_USER };

	describe_holder_file(h, path, mine);
	int created = h->range.is_shared ? -EACCES : hidden_file_publish(path, mine, NULL);

	h->has_holder_file = created == 0;
	if (created != -EEXIST && !hidden_file_is_out_of_reach(created))
		return created;
	path_refresh(path);
	int rc = (int)hidden_file_read(path, found, sizeof(found), &st);

	if (rc == -ENOENT)
		return created == -EEXIST ? -EBUSY : 0;
	if (rc < 0 && !hidden_file_is_out_of_reach(rc))
		return rc;
	if (!strcmp(found, mine)) {
		h->has_holder_file = !h->range.is_shared;
		return 0;
	}
	rc = held_by(obstacle, st.st_uid);
	obstacle->is_holder_file = true;
	size_t len = strlen(obstacle->why);

	snprintf(obstacle->why + len, sizeof(obstacle->why) - len, "; if that holder was killed, run");
	hidden_file_advise_removal(obstacle->why, path);
	return rc;
}

static void remove_holder_file(const struct range_hold *h)
{
	char path[HIDDEN_PATH_BYTES], mine[HOLDER_TEXT_BYTES], found[HOLDER_TEXT_BYTES];

	describe_holder_file(h, path, mine);
	if (hidden_file_read(path, found, sizeof(found), &(struct stat){ 0 }) > 0 && !strcmp(found, mine))
		unlink(path);
}

/* ---- one shared lock file ---- */

static int read_records(const struct range_hold *h, int fd, struct holder_records *ret)
{
	*ret = (struct holder_records){ 0 };
	return h->range.mount.kind == MOUNT_LUSTRE ? 0 : holder_record_read(fd, h->range.file, ret);
}

static bool is_of_other_service(const struct range_hold *h, const struct holder_record *record)
{
	return record->file == h->range.file && record->service != h->range.service;
}

/* Makes the record this service's. Returns whether it had to write. Without a record, each stamp is a new one. */
static bool record_holder(struct range_hold *h, int fd, const struct holder_records *found, uint32_t flags)
{
	const struct holder_record *last = &found->record;
	struct holder_record mine = { .file = h->range.file,
				      .service = h->range.service,
				      .user = geteuid(),
				      .flags = flags | (h->range.is_shared ? 0 : RECORD_EXCLUSIVE) };

	if (last->file == mine.file && last->service == mine.service && (last->flags & mine.flags) == mine.flags) {
		h->stamp = last->stamp;
		h->is_recorded = true;
		return false;
	}
	if (h->range.mount.kind != MOUNT_LUSTRE)
		h->stamp = mine.stamp = hash_mix(clock_ns(CLOCK_REALTIME)) ^ mine.service;
	return h->is_recorded = found->is_ours && holder_record_write(fd, &mine) == 0;
}

/* A holder with the kernel's locks writes the record, and then reads the demand for holder files. One without them
 * writes the demand, and then reads the record. So one of the two always sees the other. */
static int announce(struct range_hold *h, int fd, bool has_range, struct holder_records *found)
{
	if (found->needs_holder_files)
		return 0;
	bool has_written =
		has_range ? record_holder(h, fd, found, 0) : found->is_ours && !holder_record_demand_holder_files(fd);

	return has_written ? read_records(h, fd, found) : 0;
}

static int take(struct range_hold *h, int fd, bool is_of_job, struct range_obstacle *obstacle)
{
	int rc = byte_range_lock(&h->range, fd);
	struct holder_records found;
	bool has_range = rc == 0;

	if (rc == -EBUSY) {
		(void)read_records(h, fd, &found);
		return held_by(obstacle,
			       is_of_other_service(h, &found.record) ? found.record.user : RANGE_LOCK_NO_USER);
	}
	if (h->range.only_tests)
		return take_holder_file(h, obstacle);
	if (rc && (rc != -ENOLCK || is_of_job)) /* Nobody would remove the holder file of a killed job. */
		return rc;
	if ((rc = read_records(h, fd, &found)) || (rc = announce(h, fd, has_range, &found)))
		return rc;
	if (has_range && !found.needs_holder_files)
		return 0;
	if (!has_range && is_of_other_service(h, &found.record) && !(found.record.flags & RECORD_HEEDS_HOLDER_FILES))
		return refuse(obstacle, OTHERS_HAVE_LOCKS, h->path);
	/* Until the holder file is taken, other holders can come and go. */
	if ((rc = take_holder_file(h, obstacle)) == 0 && (rc = read_records(h, fd, &found)) == 0)
		record_holder(h, fd, &found, RECORD_HEEDS_HOLDER_FILES);
	return rc;
}

/* The directory may have been opened to others since the file was created. A colleague may have given this name to one
 * of this user's private files, which must stay private. */
static void admit_new_writers(int fd, const char *path, const struct stat *directory)
{
	mode_t writers = directory->st_mode & (S_IWGRP | S_IWOTH);
	struct holder_records found;
	struct stat st;

	if (!writers || fstat(fd, &st) < 0 || st.st_uid != geteuid() || st.st_nlink != 1)
		return;
	if ((st.st_mode & writers) == writers && st.st_gid == directory->st_gid)
		return;
	if (st.st_size == 0 || (holder_record_read(fd, 0, &found) == 0 && found.is_ours))
		hidden_file_admit_writers(fd, path, directory);
}

static int refuse_closed_file(struct range_obstacle *obstacle, const char *path, uid_t owner)
{
	char reason[HIDDEN_WHY_BYTES];

	snprintf(reason, sizeof(reason),
		 "this user cannot write the shared lock file; ask its owner, user %u, to lock any file here, which "
		 "updates its mode; or, when the jobs that lock files here have ended, run",
		 (unsigned)owner);
	return refuse(obstacle, reason, path);
}

/* The output of `once` stays free of the file, because the work may remove that directory or need it empty. */
static __attribute__((noinline)) bool may_create_inside(const struct range_request *request)
{
	struct marker m = { 0 };

	return !request->only_tests && !request->is_look_of_once &&
	       (marker_resolve(&m, request->path) < 0 || marker_needed(&m) != 1);
}

/* A shared lock file that this user cannot open is for other users, unless this user would create it there. */
static int take_in(const struct tree *t, size_t directory, const struct range_request *request, struct range_lock *lock,
		   struct range_obstacle *obstacle)
{
	char path[HIDDEN_PATH_BYTES];
	bool is_inside = directory == t->end && t->meets_inside, is_required = is_inside || directory == t->top;
	const struct stat *of_directory = is_inside ? &t->of_file : &t->of_top;
	int fd = open_lock_file(tree_path(t, directory, SHARED_LOCK_FILE, path), &t->mount, O_RDWR);
	struct stat st;

	if (fd == -ENOENT && is_required && (is_inside ? may_create_inside(request) : request->need == RANGE_ON_TOP)) {
		fd = hidden_file_publish(path, "", of_directory);
		if (fd == 0 || fd == -EEXIST)
			fd = open_lock_file(path, &t->mount, O_RDWR);
	}
	if (fd == -EROFS)
		fd = open_lock_file(path, &t->mount, O_RDONLY);
	if (is_required && fd == -ENXIO)
		return refuse(obstacle, STRANGE_FILE, path);
	if (is_required && fd == -EACCES && lstat(path, &st) == 0)
		return refuse_closed_file(obstacle, path, st.st_uid);
	if (fd < 0)
		return hidden_file_is_out_of_reach(fd) ? 0 : fd;
	if (is_required && !request->only_tests)
		admit_new_writers(fd, path, of_directory);
	struct range_hold *h = malloc(sizeof(*h) + strlen(path) + 1);
	int rc = -ENOMEM;

	if (h) {
		/* A service that reaches the directory at two places has two second keys, so it counts as two. */
		*h = (struct range_hold){ .next = lock->holds, .process = getpid() };
		h->range.mount = t->mount;
		h->range.file = hash_bytes(0, t->path + directory, strlen(t->path + directory));
		h->range.service = hash_mix(request->service.id ^ place_in_mount(&t->mount, t->path, directory));
		h->range.is_shared = request->is_shared;
		h->range.permits = request->permits;
		h->range.permit = request->permit;
		h->range.only_tests = request->only_tests;
		memcpy(h->path, path, strlen(path) + 1);
		lock->holds = h;
		rc = take(h, fd, request->service.kind == SERVICE_JOB, obstacle);
		lock->stamp += h->stamp;
	}
	close(fd);
	return rc;
}

static bool was_taken_by_other(const struct range_hold *h)
{
	int fd = h->is_recorded ? open_lock_file(h->path, &h->range.mount, O_RDONLY) : -1;
	struct holder_records found;

	if (fd < 0)
		return false;
	(void)read_records(h, fd, &found);
	close(fd);
	return is_of_other_service(h, &found.record) && found.record.flags & RECORD_EXCLUSIVE;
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

/* ---- all shared lock files above a file ---- */

/* The top comes first, so that of two services that create their files at once, one finds the other's. */
static int take_all(const struct range_request *request, struct range_lock *lock, struct range_obstacle *obstacle)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct tree t;
	bool is_of_job = request->service.kind == SERVICE_JOB;
	int rc = tree_find(request->path, is_of_job, &t);

	if (rc)
		return rc;
	pthread_once(&once, watch_forks);
	pthread_rwlock_rdlock(&no_fork);
	if (t.top)
		rc = take_in(&t, t.top, request, lock, obstacle);
	for (size_t at = t.first; at < t.end && rc == 0; at = tree_next(&t, at))
		if (at != t.top)
			rc = take_in(&t, at, request, lock, obstacle);
	if (t.is_shared_directory && rc == 0)
		rc = take_in(&t, t.end, request, lock, obstacle);
	pthread_rwlock_unlock(&no_fork);
	return rc == 0 && is_of_job && !lock->holds ? -ENOLCK : rc;
}

static void release_all(struct range_lock *lock, bool is_valid)
{
	for (struct range_hold *h; (h = lock->holds); free(h)) {
		lock->holds = h->next;
		if (h->process != getpid())
			continue;
		if (h->has_holder_file && is_valid)
			remove_holder_file(h);
		byte_range_unlock(&h->range);
	}
}

int range_lock_acquire(const struct range_request *request, struct range_lock *ret, struct range_obstacle *obstacle)
{
	struct range_lock lock;
	unsigned tries = 0;
	int rc;

	*obstacle = (struct range_obstacle){ .user = RANGE_LOCK_NO_USER, .why = HELD_ELSEWHERE };
	do {
		lock = (struct range_lock){ 0 };
		if ((rc = take_all(request, &lock, obstacle)))
			release_all(&lock, true);
	} while (hidden_file_retry(&rc, &tries));
	if (rc == -ENOSPC || rc == -EDQUOT)
		return refuse(obstacle, NO_SPACE, NULL);
	if (rc == 0)
		*ret = lock;
	return rc;
}

bool range_lock_is_held(const struct range_lock *lock)
{
	for (const struct range_hold *h = lock->holds; h; h = h->next)
		if (h->process == getpid() && was_taken_by_other(h))
			return false;
	return true;
}

bool range_lock_release(struct range_lock *lock, bool is_valid)
{
	bool is_held = range_lock_is_held(lock);

	release_all(lock, is_valid);
	return is_held;
}
