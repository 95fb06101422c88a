/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/query.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/paxshm.h"

/* Returns a pid or -errno. */
static pid_t start(const char *const argv[], int output)
{
	posix_spawn_file_actions_t files;
	pid_t pid;

	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO);
	posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
	int error = posix_spawnp(&pid, argv[0], &files, NULL, (char *const *)argv, environ);

	posix_spawn_file_actions_destroy(&files);
	return error ? -error : pid;
}

/* False: the deadline came before the end of the output. */
static bool read_answer(int fd, uint64_t deadline_ns, char ret[QUERY_BYTES])
{
	struct pollfd answer = { .fd = fd, .events = POLLIN };
	char surplus[QUERY_BYTES];
	size_t len = 0;

	for (uint64_t now_ns; (now_ns = paxshm_deadline_ms(0)) < deadline_ns;) {
		size_t room = QUERY_BYTES - 1 - len;

		if (poll(&answer, 1, (int)((deadline_ns - now_ns) / NS_PER_MS + 1)) <= 0)
			continue;
		ssize_t n = room ? read(fd, ret + len, room) : read(fd, surplus, sizeof(surplus));

		if (n <= 0) {
			ret[len - (len && ret[len - 1] == '\n')] = '\0';
			return true;
		}
		len += room ? (size_t)n : 0;
	}
	*ret = '\0';
	return false;
}

int query(const char *const argv[], unsigned limit_ms, char ret[QUERY_BYTES])
{
	int ends[2], status = 0, rc;

	*ret = '\0';
	if (pipe2(ends, O_CLOEXEC) < 0)
		return -errno;
	void (*before)(int) = signal(SIGCHLD, SIG_DFL); /* ignored, it would take the status away */
	pid_t pid = start(argv, ends[1]);

	close(ends[1]);
	rc = pid < 0 ? pid : read_answer(ends[0], paxshm_deadline_ms(limit_ms), ret) ? 0 : -ETIMEDOUT;
	close(ends[0]);
	if (pid > 0 && rc)
		kill(pid, SIGKILL);
	while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	signal(SIGCHLD, before);
	return rc == 0 && status ? -EIO : rc;
}
