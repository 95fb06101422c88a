/* SPDX-License-Identifier: Apache-2.0 */
/* flock: flock(2) as a compared lock service, with a file for each key. It is local, so it can beat a round trip. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <unistd.h>

#include "bench/peers/server.h"

/* The open files of the workload's fixed keys. A fresh key's file is instead created and removed for each acquire. */
static int files[PROGRAM_KEYS];
static bool fresh;

static void start(const struct bench *b, struct peer_status *status)
{
	(void)b;
	(void)status;
}

static bool checked(struct worker *w, const char *call, int rc)
{
	if (rc < 0)
		worker_fail(w, "%s: %s", call, strerror(errno));
	return rc >= 0;
}

/* Returns the key's file name relative to the private directory, which spares flock the walk along a long path. */
static const char *file_of(const struct lock *lock)
{
	return lock->key + PEER_KEY - PEER_FILE;
}

static bool open_file(struct worker *w, const struct lock *lock)
{
	files[lock->number] = open(file_of(lock), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	return checked(w, "open", files[lock->number]);
}

/* Raises the limit of open files, whose usual soft value of 1,024 is too low. */
static void allow_many_files(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) < 0)
		return;
	limit.rlim_cur = limit.rlim_max;
	setrlimit(RLIMIT_NOFILE, &limit);
}

static bool open_files(struct worker *w, const struct program *p)
{
	bool ok = checked(w, "chdir", chdir(server_path(".")));

	fresh = !p->pattern->keys;
	allow_many_files();
	for (unsigned i = 0; ok && i < p->pattern->keys; i++)
		ok = open_file(w, &p->locks[i]);
	return ok;
}

static bool acquire(struct worker *w, const struct lock *lock)
{
	return (!fresh || open_file(w, lock)) &&
	       checked(w, "flock", flock(files[lock->number], lock->shared ? LOCK_SH : LOCK_EX));
}

static bool release(struct worker *w, const struct lock *lock)
{
	if (!fresh)
		return checked(w, "flock", flock(files[lock->number], LOCK_UN));
	return (lock->used_again || checked(w, "unlink", unlink(file_of(lock)))) &&
	       checked(w, "close", close(files[0]));
}

const struct peer peer_flock = { .id = "flock",
				 .name = "flock, one host",
				 .after_death = "freed at once",
				 .lacks.batches = "a call takes one lock, and waits for it",
				 .start = start,
				 .open = open_files,
				 .calls = { .acquire = acquire, .release = release } };
