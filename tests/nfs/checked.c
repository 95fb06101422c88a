/* SPDX-License-Identifier: Apache-2.0 */
/* checked alone|lock|thread: refreshes the file "data" while a line for standard output is in its buffer. It has a
 * POSIX lock, another thread, or neither. checkers_test.sh runs it under valgrind and ThreadSanitizer. */
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/file/file_system.h"

static pthread_mutex_t hold = PTHREAD_MUTEX_INITIALIZER;

static void *await_main(void *nothing)
{
	pthread_mutex_lock(&hold);
	pthread_mutex_unlock(&hold);
	return nothing;
}

int main(int argc, char **argv)
{
	int fd = open("data", O_RDWR | O_CREAT, 0600);
	pthread_t before, after;

	if (argc != 2 || fd < 0 || (strcmp(argv[1], "lock") == 0 && lockf(fd, F_LOCK, 0) < 0))
		return 1;
	int has_thread = strcmp(argv[1], "thread") == 0;

	pthread_mutex_lock(&hold);
	if (has_thread && pthread_create(&before, NULL, await_main, NULL))
		return 1;
	puts("line");
	file_system_drop_pages("data");
	pthread_mutex_unlock(&hold);
	/* Creating a thread fails if ThreadSanitizer has mistaken this process for a forked child. */
	return pthread_create(&after, NULL, await_main, NULL) || pthread_join(after, NULL) ||
	       (has_thread && pthread_join(before, NULL));
}
