/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxcluster/launch.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/print.h"
#include "lib/process/find_program.h"
#include "lib/process/fork.h"
#include "lib/process/program_start.h"
#include "tools/paxcluster/net.h"
#include "tools/paxcluster/say.h"

#define LOG_ROOM 16384 /* bytes reserved on disk, so that an agent that fails to start can always log why */
#define TROUBLE_FD 3

/* Opens a host's log and reserves disk space for some lines. Returns the descriptor, or -errno after printing it. */
static int open_log(const char *path)
{
	int log = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	struct stat st;

	if (log < 0 || fstat(log, &st) < 0)
		return say_unwritten(-errno, path);
	/* Other errors are ignored, because they mean that the file system does not support fallocate(). */
	if (fallocate(log, FALLOC_FL_KEEP_SIZE, st.st_size, LOG_ROOM) < 0 && (errno == ENOSPC || errno == EDQUOT)) {
		int rc = say_unwritten(-errno, path);

		close(log);
		return rc;
	}
	return log;
}

/* ---- in the child ---- */

/* Ends the child with a message that the parent prints. */
[[noreturn]] __attribute__((format(printf, 1, 2))) static void give_up(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vdprintf(TROUBLE_FD, format, args);
	va_end(args);
	_exit(EXIT_NOT_FOUND);
}

[[noreturn]] static void become_keeper(const struct cluster *c, unsigned n, bool bootstrap)
{
	const char *program = getenv("PAXSHMD");
	char name[16], room[PATH_MAX];

	if (!program || !*program)
		program = find_own_program("paxshmd", NULL, room);
	snprintf(name, sizeof(name), "host%u", n);
	program_ignore_warning_signals();
	fork_unblock_signals();
	setsid();
	unsetenv("NOTIFY_SOCKET");
	int rc = c->netns ? netns_enter(c->tag, n) : 0;
	if (rc < 0)
		give_up("cannot enter the network namespace %s-%u: %s", c->tag, n, strerror(-rc));
	rc = exec_program(program,
			  (const char *[]){ "paxshmd", "--config", cluster_path(c, 0, "cluster.conf"), "--host", name,
					    "--socket", cluster_path(c, n, "agent.sock"), "--state",
					    cluster_path(c, n, "state"), bootstrap ? "--bootstrap" : NULL, NULL });
	give_up("cannot run %s: %s; install paxshmd beside paxcluster or in PATH, or set PAXSHMD to its path", program,
		strerror(-rc));
}

/* ---- in the parent ---- */

/* Reads the message of give_up(). Returns false if there is none: paxshmd runs, and exec has closed the socket. */
static bool read_trouble(int fd, char *text, size_t cap)
{
	size_t len = 0;
	ssize_t got;

	while ((got = read(fd, text + len, cap - 1 - len)) > 0 || (got < 0 && errno == EINTR))
		len += got > 0 ? (size_t)got : 0;
	text[len] = '\0';
	return len > 0;
}

pid_t launch_keeper(const struct cluster *c, unsigned n, bool bootstrap)
{
	int log = open_log(cluster_path(c, n, "log")), trouble;
	char text[PATH_MAX + 256];

	if (log < 0)
		return log;
	fflush(NULL);
	pid_t pid = fork_with_socket(c->die_with_us ? SIGTERM : FORK_SURVIVES, SOCK_STREAM, &trouble);

	if (pid == 0) {
		if (!fork_keep_fds((int[]){ FD_NULL, log, log, [TROUBLE_FD] = trouble }, TROUBLE_FD + 1))
			_exit(EXIT_NOT_RUN);
		become_keeper(c, n, bootstrap);
	}
	close(log);
	if (pid < 0)
		return say(pid, "cannot start host%u", n);
	if (read_trouble(trouble, text, sizeof(text))) {
		print_error("paxcluster: cannot start host%u: %s\n", n, text);
		(void)wait_for_child(pid);
		pid = -ENOEXEC;
	}
	close(trouble);
	return pid;
}
