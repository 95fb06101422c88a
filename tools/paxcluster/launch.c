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
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/compat.h"
#include "lib/base/print.h"
#include "lib/process/program_start.h"
#include "tools/paxcluster/net.h"
#include "tools/paxcluster/say.h"

#define LOG_ROOM 16384 /* on the disk, so that an agent that does not start can always say why */
#define TROUBLE_FD 3

/* paxshmd beside this program, as it was built or installed; else in PATH. */
static const char *paxshmd(void)
{
	static char path[PATH_MAX];
	static const char *const places[] = { "paxshmd", "../sbin/paxshmd" };
	const char *set = getenv("PAXSHMD");
	ssize_t n = readlink("/proc/self/exe", path, sizeof(path) - 32);

	if (set && *set)
		return set;
	if (n > 0) {
		path[n] = 0;
		char *name = strrchr(path, '/') + 1;
		for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
			strcpy(name, places[i]);
			if (access(path, F_OK) == 0)
				return path;
		}
	}
	return "paxshmd";
}

/* The log of a host, with room for some lines. A descriptor, or -errno after saying why. */
static int open_log(const char *path)
{
	int log = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	struct stat st;

	if (log < 0 || fstat(log, &st) < 0)
		return say_unwritten(-errno, path);
	/* Other errors mean that this file system cannot do it. */
	if (fallocate(log, FALLOC_FL_KEEP_SIZE, st.st_size, LOG_ROOM) < 0 && (errno == ENOSPC || errno == EDQUOT)) {
		int rc = say_unwritten(-errno, path);

		close(log);
		return rc;
	}
	return log;
}

/* ---- in the child ---- */

/* What the parent says for us. */
__attribute__((format(printf, 1, 2))) static _Noreturn void give_up(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vdprintf(TROUBLE_FD, format, args);
	va_end(args);
	_exit(127);
}

static _Noreturn void become_keeper(const struct cluster *c, unsigned n, bool bootstrap, pid_t parent)
{
	const char *program = paxshmd();
	char name[16];
	sigset_t none;

	snprintf(name, sizeof(name), "host%u", n);
	program_ignore_warning_signals();
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	setsid();
	unsetenv("NOTIFY_SOCKET");
	if (c->die_with_us && (prctl(PR_SET_PDEATHSIG, SIGTERM) < 0 || getppid() != parent))
		give_up("paxcluster has ended");
	int rc = c->netns ? netns_enter(c->tag, n) : 0;
	if (rc < 0)
		give_up("cannot enter the network namespace %s-%u: %s", c->tag, n, strerror(-rc));
	execlp(program, "paxshmd", "--config", cluster_path(c, 0, "cluster.conf"), "--host", name, "--socket",
	       cluster_path(c, n, "agent.sock"), "--state", cluster_path(c, n, "state"),
	       bootstrap ? "--bootstrap" : NULL, NULL);
	give_up("cannot run %s: %s; install paxshmd beside paxcluster or in PATH, or set PAXSHMD to its path", program,
		strerror(errno));
}

/* ---- in the parent ---- */

/* What the child gave up with. Its end of the pipe closes when paxshmd runs. False: nothing was said. */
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
	int log = open_log(cluster_path(c, n, "log")), trouble[2];
	char text[PATH_MAX + 256];
	pid_t parent = getpid();

	if (log < 0)
		return log;
	if (pipe2(trouble, O_CLOEXEC) < 0) {
		close(log);
		return say(-errno, "cannot start host%u", n);
	}
	fflush(NULL);
	pid_t pid = fork();
	if (pid == 0) {
		dup2(log, STDOUT_FILENO);
		dup2(log, STDERR_FILENO);
		dup2(open("/dev/null", O_RDONLY), STDIN_FILENO);
		if (trouble[1] == TROUBLE_FD || dup3(trouble[1], TROUBLE_FD, O_CLOEXEC) == TROUBLE_FD)
			compat_close_from(TROUBLE_FD + 1); /* whoever called paxcluster may have left anything open */
		become_keeper(c, n, bootstrap, parent);
	}
	int rc = pid < 0 ? say(-errno, "cannot start host%u", n) : 0;
	close(log);
	close(trouble[1]);
	if (rc == 0 && read_trouble(trouble[0], text, sizeof(text))) {
		print_error("paxcluster: cannot start host%u: %s\n", n, text);
		waitpid(pid, NULL, 0);
		rc = -ENOEXEC;
	}
	close(trouble[0]);
	return rc < 0 ? rc : pid;
}
