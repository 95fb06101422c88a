/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/query.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/paxshm.h"
#include "lib/process/spawn.h"

/* Reads the output to its end and keeps what fits. Returns false if the deadline comes first. */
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
	int ends[2], rc;

	*ret = '\0';
	if (pipe2(ends, O_CLOEXEC) < 0)
		return -errno;
	void (*before)(int) = signal(SIGCHLD, SIG_DFL); /* if SIGCHLD were ignored, the exit status would be lost */
	pid_t pid = spawn(&(struct spawn){ .argv = argv, .in = FD_NULL, .out = ends[1], .err = ends[1] });

	close(ends[1]);
	rc = pid < 0 ? pid : read_answer(ends[0], paxshm_deadline_ms(limit_ms), ret) ? 0 : -ETIMEDOUT;
	close(ends[0]);
	if (pid > 0 && rc)
		kill(pid, SIGKILL);
	int status = pid > 0 ? wait_for_child(pid) : 0;

	signal(SIGCHLD, before);
	return rc == 0 && status ? -EIO : rc;
}
