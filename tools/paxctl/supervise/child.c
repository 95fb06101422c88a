/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/child.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/compat.h"
#include "lib/base/print.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/signals.h"

static bool word_receive(int fd, struct child_word *word)
{
	ssize_t n;

	do
		n = read(fd, word, sizeof(*word));
	while (n < 0 && errno == EINTR);
	return n == sizeof(*word);
}

_Static_assert(sizeof(struct child_word) <= PIPE_BUF, "one read gets all of it");

static void tell_tokens(const struct child_word *word)
{
	char text[LOCK_KEYS_MAX * sizeof(" 18446744073709551615")];
	size_t len = 0;

	for (unsigned i = 0; i <= word->n_also; i++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%" PRIu64, i ? " " : "", word->tokens[i]);
	setenv("PAXSHM_TOKENS", text, 1);
}

static void tell_environment(const char *key, const struct child_word *word, bool is_name)
{
	char token[24];

	snprintf(token, sizeof(token), "%" PRIu64, word->tokens[0]);
	if (is_name) {
		setenv("PAXSHM_NAME", key, 1);
		setenv("PAXSHM_NAME_TOKEN", token, 1);
		return;
	}
	setenv("PAXSHM_KEY", key, 1);
	setenv("PAXSHM_TOKEN", token, 1);
	tell_tokens(word);
	if (word->is_permit) { /* else that of an enclosing semaphore stays */
		snprintf(token, sizeof(token), "%u", PAXSHM_PERMIT(word->tokens[0]));
		setenv("PAXSHM_PERMIT", token, 1);
	}
	if (word->owner_died)
		setenv("PAXSHM_OWNER_DIED", "1", 1);
	else
		unsetenv("PAXSHM_OWNER_DIED");
}

/* In the child: waits until it may run, then becomes the command. */
static _Noreturn void child_main(int word_fd, int error_fd, const struct child_plan *plan, pid_t parent)
{
	struct child_word word;

	if (!plan->group)
		setsid();

	sigprocmask(SIG_SETMASK, plan->mask, NULL);
	prctl(PR_SET_PDEATHSIG, SIGKILL); /* exec keeps it, but not of a program that gets another user's rights */
	if (getppid() != parent || !word_receive(word_fd, &word))
		_exit(0); /* the parent is dead: nobody reads this status */
	tell_environment(plan->key, &word, plan->is_name);
	signals_restore();

	execvp(plan->argv[0], plan->argv);
	int rc = errno;
	print_error("paxctl: %s: %s\n", plan->argv[0], strerror(rc));
	(void)!write(error_fd, &(int){ -rc }, sizeof(int));
	if (plan->tell)
		(void)!write(plan->tell, &(int32_t){ -rc }, sizeof(int32_t));
	_exit(rc == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_RUN);
}

/* The child has the name that exec will set, so paxctl shows the holder by the command's name from the start. */
static pid_t fork_named(const char *file)
{
	char ours[16] = "", path[256];

	prctl(PR_GET_NAME, ours);
	snprintf(path, sizeof(path), "%s", file);
	prctl(PR_SET_NAME, basename(path));
	pid_t pid = fork();
	if (pid != 0)
		prctl(PR_SET_NAME, ours);
	return pid;
}

int child_fork(struct child *c, const struct child_plan *plan)
{
	int word[2], error[2];
	pid_t parent = getpid();

	*c = (struct child)CHILD_NONE;
	if (pipe2(word, O_CLOEXEC) < 0)
		return -errno;
	if (pipe2(error, O_CLOEXEC | O_NONBLOCK) < 0) {
		int rc = -errno;
		close(word[0]);
		close(word[1]);
		return rc;
	}
	c->word = word[1];
	c->error = error[0];
	fflush(NULL);
	c->pid = fork_named(plan->argv[0]);
	if (c->pid == 0) {
		close(word[1]); /* else it would not read the end of file when the parent dies */
		child_main(word[0], error[1], plan, parent);
	}
	int rc = c->pid < 0 ? -errno : 0;
	close(word[0]);
	close(error[1]);
	if (rc == 0) {
		if (plan->group)
			setpgid(c->pid, plan->group); /* not in the child, which could undo what child_drop() does */
		c->pidfd = compat_pidfd_open(c->pid);
		if (c->pidfd < 0 && errno != ENOSYS)
			rc = -errno;
	}
	if (rc < 0)
		child_drop(c);
	return rc;
}

void child_drop(struct child *c)
{
	if (c->pid > 0) {
		/* First out of the foreground process's group: its exit may orphan that group, and the kernel then
		 * sends SIGHUP and SIGCONT to a foreground process that is stopped. */
		setpgid(c->pid, getpgrp());
		kill(c->pid, SIGKILL); /* it may be stopped, and would not see that the pipe is closed */
		while (waitpid(c->pid, NULL, 0) < 0 && errno == EINTR)
			;
	}
	if (c->word >= 0)
		close(c->word);
	if (c->error >= 0)
		close(c->error);
	if (c->pidfd >= 0)
		close(c->pidfd);
	*c = (struct child)CHILD_NONE;
}

bool child_waits(struct child *c)
{
	if (c->pid > 0 && waitpid(c->pid, NULL, WNOHANG) != 0)
		c->pid = 0;
	return c->pid > 0;
}

int child_go(struct child *c, const struct child_word *word)
{
	if (write(c->word, word, sizeof(*word)) < 0)
		return -errno;
	close(c->word);
	c->word = -1;
	return 0;
}

int child_error(const struct child *c)
{
	int rc;

	return read(c->error, &rc, sizeof(rc)) == sizeof(rc) ? rc : 0;
}

static int check_file(const char *path)
{
	struct stat st;

	if (stat(path, &st) < 0 || faccessat(AT_FDCWD, path, X_OK, AT_EACCESS) < 0)
		return -errno;
	return S_ISREG(st.st_mode) ? 0 : -EACCES;
}

int child_check(const char *file)
{
	const char *dir = getenv("PATH");
	char path[PATH_MAX];
	int rc = -ENOENT;

	if (strchr(file, '/'))
		return check_file(file);
	for (dir = dir ? dir : "/bin:/usr/bin"; dir; dir = strchr(dir, ':') ? strchr(dir, ':') + 1 : NULL) {
		size_t len = strcspn(dir, ":");

		snprintf(path, sizeof(path), "%.*s%s%s", (int)len, dir, len ? "/" : "", file);
		int found = check_file(path);
		if (found == 0)
			return 0;
		rc = found == -EACCES ? found : rc; /* which execvp() says when none can be executed */
	}
	return rc;
}
