/* SPDX-License-Identifier: Apache-2.0 */
/* A preloaded library for once_sync_test.py. Each fdatasync(2) adds a byte to $SYNC_DIR/calls, waits while
 * $SYNC_DIR/slow exists, and fails with $SYNC_ERROR unless that is 0. A negative number kills the caller instead.
 * A file called "evicted" cannot be opened for its sync. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static long (*real_syscall)(long number, ...);
static char calls[PATH_MAX], slow[PATH_MAX];
static int error;

__attribute__((constructor)) static void start(void)
{
	const char *number = getenv("SYNC_ERROR");

	real_syscall = dlsym(RTLD_NEXT, "syscall");
	snprintf(calls, sizeof(calls), "%s/calls", getenv("SYNC_DIR"));
	snprintf(slow, sizeof(slow), "%s/slow", getenv("SYNC_DIR"));
	error = number ? (int)strtol(number, NULL, 10) : 0;
}

int fdatasync(int fd)
{
	int log = open(calls, O_WRONLY | O_CREAT | O_APPEND, 0600);

	(void)fd;
	(void)!write(log, "s", 1);
	close(log);
	while (access(slow, F_OK) == 0)
		usleep(2000);
	if (error < 0)
		kill(getpid(), SIGKILL);
	errno = error;
	return error ? -1 : 0;
}

long syscall(long number, ...)
{
	va_list rest;
	long a[6];

	va_start(rest, number);
	for (int i = 0; i < 6; i++)
		a[i] = va_arg(rest, long);
	va_end(rest);
	if (!real_syscall) /* Python 3.13 makes system calls in a constructor that runs before ours. */
		start();
	if (number == SYS_openat && strstr((const char *)a[1], "/evicted")) {
		errno = ESHUTDOWN;
		return -1;
	}
	return number == SYS_fdatasync ? fdatasync((int)a[0])
				       : real_syscall(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
