/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A preloaded library that makes the files below $SERVER_FILES as slow as those of a busy NFS server. That server has
 * eight threads, and changes each directory under a lock. A call that waits for such a lock occupies its thread, so a
 * crowd in one directory delays all calls. A change takes $SERVER_CHANGE_US, and a read $SERVER_READ_US.
 *
 * Files in the directory $SERVER control it:
 *
 *   queue     Calls are slow only if this file exists. It must be empty at first.
 *   stalled   No call returns while this file exists.
 *   created   The library appends the path of each new file to it.
 */
#define _GNU_SOURCE
#undef _FORTIFY_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define NEXT(function) ((__typeof__(function) *)dlsym(RTLD_NEXT, #function))
#define THREADS 8
#define DIRECTORIES 251

enum call { READ, CHANGE, CREATE };

struct queue {
	uint64_t thread_us[THREADS], directory_us[DIRECTORIES]; /* the time at which each becomes free */
	char creating[2 * PATH_MAX];                            /* the path of the latest creation */
};

static uint64_t later(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t setting(const char *name)
{
	const char *text = getenv(name);

	return text ? strtoull(text, NULL, 10) : 0;
}

static int open_control(const char *name, int flags)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", getenv("SERVER"), name);
	return NEXT(open)(path, flags | O_CLOEXEC);
}

static unsigned directory_of(const char *path)
{
	unsigned hash = 0;

	for (const char *end = strrchr(path, '/'); path < end; path++)
		hash = 31 * hash + (unsigned char)*path;
	return hash % DIRECTORIES;
}

/* Queues a call, and returns the time at which it completes. If several callers create the same file at once, the later
 * ones wait for the directory's lock and then only read. */
static uint64_t enqueue(struct queue *q, const char *path, enum call *call)
{
	uint64_t *thread_us = q->thread_us, *directory_us = &q->directory_us[directory_of(path)];
	struct timespec now;

	for (unsigned i = 1; i < THREADS; i++)
		if (q->thread_us[i] < *thread_us)
			thread_us = &q->thread_us[i];
	clock_gettime(CLOCK_MONOTONIC, &now);
	uint64_t now_us = (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;

	*thread_us = later(*thread_us, now_us);
	if (*call == CREATE && !strcmp(q->creating, path) && *directory_us > now_us) {
		*thread_us = later(*thread_us, *directory_us);
		*call = READ;
	}
	if (*call == CREATE)
		snprintf(q->creating, sizeof(q->creating), "%s", path);
	if (*call == READ)
		return *thread_us += setting("SERVER_READ_US");
	return *thread_us = *directory_us = later(*thread_us, *directory_us) + setting("SERVER_CHANGE_US");
}

static void await_server(const char *path, enum call call)
{
	struct queue q = { 0 };
	int fd;

	while ((fd = open_control("stalled", O_RDONLY)) >= 0) {
		close(fd);
		usleep(100000);
	}
	if ((fd = open_control("queue", O_RDWR)) < 0)
		return;
	while (flock(fd, LOCK_EX))
		;
	if (pread(fd, &q, sizeof(q), 0) < 0)
		abort();
	uint64_t end_us = enqueue(&q, path, &call);
	struct timespec end = { (time_t)(end_us / 1000000), (long)(end_us % 1000000 * 1000) };

	if (pwrite(fd, &q, sizeof(q), 0) != sizeof(q))
		abort();
	close(fd);
	while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) == EINTR)
		;
	if (call == CREATE && (fd = open_control("created", O_WRONLY | O_APPEND)) >= 0) {
		dprintf(fd, "%s\n", path);
		close(fd);
	}
}

/* Delays a call if its file is on the simulated server. The removal of a missing file and the creation of an existing
 * one change nothing, so they cost only a read. */
static void serve(int directory, const char *name, enum call call)
{
	const char *files = getenv("SERVER_FILES");
	char link[32], path[2 * PATH_MAX] = "";
	int error = errno;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", directory);
	if (*name != '/' && readlink(link, path, PATH_MAX) > 0 && *name)
		strcat(path, "/");
	strncat(path, name, PATH_MAX - 2);
	if (files && !strncmp(path, files, strlen(files)))
		await_server(path, call == (access(path, F_OK) ? CHANGE : CREATE) ? READ : call);
	errno = error;
}

int openat(int directory, const char *name, int flags, ...)
{
	va_list more;

	va_start(more, flags);
	mode_t mode = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;

	va_end(more);
	serve(directory, name, flags & O_CREAT ? CREATE : READ);
	return NEXT(openat)(directory, name, flags, mode);
}

int open(const char *path, int flags, ...)
{
	va_list more;

	va_start(more, flags);
	mode_t mode = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;

	va_end(more);
	return openat(AT_FDCWD, path, flags, mode);
}

/* Intercept __open_2, which a program built with _FORTIFY_SOURCE calls if the flags of open() are not constant. */
int open_fortified(const char *path, int flags) __asm__("__open_2");
int open_fortified(const char *path, int flags)
{
	return openat(AT_FDCWD, path, flags);
}

DIR *opendir(const char *path)
{
	serve(AT_FDCWD, path, READ);
	return NEXT(opendir)(path);
}

int statx(int directory, const char *name, int flags, unsigned mask, struct statx *ret)
{
	serve(directory, name, READ);
	return NEXT(statx)(directory, name, flags, mask, ret);
}

/* Delays a sync like a call that needs one of the simulated server's threads, but no directory's lock. */
int fsync(int fd)
{
	serve(fd, "", READ);
	return NEXT(fsync)(fd);
}

int fdatasync(int fd)
{
	serve(fd, "", READ);
	return NEXT(fdatasync)(fd);
}

int link(const char *from, const char *to)
{
	serve(AT_FDCWD, to, CREATE);
	return NEXT(link)(from, to);
}

int rename(const char *from, const char *to)
{
	serve(AT_FDCWD, from, CHANGE);
	return NEXT(rename)(from, to);
}

int unlinkat(int directory, const char *name, int flags)
{
	serve(directory, name, CHANGE);
	return NEXT(unlinkat)(directory, name, flags);
}

int unlink(const char *path)
{
	return unlinkat(AT_FDCWD, path, 0);
}
