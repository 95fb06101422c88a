/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/names/name_start.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "lib/job/batch_job.h"
#include "lib/process/find_program.h"
#include "lib/process/spawn.h"
#include "lib/session/descriptor.h"

#define LOOK_MS 20u /* how often a waiting thread looks whether paxshm_cancel() was called */

/* ---- paxctl's command line ---- */

#define WORDS_BEFORE 26u /* the most arguments that precede the program's own */

struct command_line {
	char seconds[32], key[2 * KEY_MAX + 1], job[PAXSHM_JOB_BYTES];
	const char **argv;
};

/* Writes the key in hexadecimal, because it may contain any byte. */
static void write_key(const struct paxshm_name *n, char *ret)
{
	for (uint32_t i = 0; i < n->key_len; i++)
		sprintf(ret + 2ul * i, "%02x", n->key[i]);
}

/* Appends the options that paxctl needs to ask starters on other hosts. Returns the new number of arguments. */
static size_t write_starter_options(struct command_line *c, const struct paxshm_session *s,
				    const struct paxshm_child *child, size_t at)
{
	if (name_is_placed(s, child)) {
		c->argv[at++] = "--host";
		c->argv[at++] = child->placement;
	} else if (child->restart != PAXSHM_PERMANENT) {
		return at;
	}
	if (!child->envp) {
		c->argv[at++] = "--starter-env";
		return at;
	}
	batch_job_name(c->job, sizeof(c->job)); /* paxctl runs with `envp`, which may not name the job */
	c->argv[at++] = "--job";
	c->argv[at++] = c->job;
	return at;
}

static int command_line_make(struct command_line *c, const struct paxshm_session *s, const struct paxshm_name *n,
			     uint64_t deadline_ns)
{
	const char *const always[] = { "paxctl",       "ensure",  "--tell",         "3",    "--socket",
				       s->socket_path, "--space", s->tables->space, "--hex" };
	const struct paxshm_child *child = n->child;
	size_t words = 0, at = 0;

	while (child->argv[words])
		words++;
	*c = (struct command_line){ 0 };
	write_key(n, c->key);
	c->argv = calloc(WORDS_BEFORE + words + 1, sizeof(char *));
	if (!c->argv)
		return -ENOMEM;
	for (; at < ARRAY_LEN(always); at++)
		c->argv[at] = always[at];
	if (child->restart == PAXSHM_PERMANENT)
		c->argv[at++] = "--restart";
	at = write_starter_options(c, s, child, at);
	if (child->cwd) {
		c->argv[at++] = "--cwd";
		c->argv[at++] = child->cwd;
	}
	if (deadline_ns != NEVER) {
		uint64_t now_ns = sys_now_ns(), left_ms = deadline_ns > now_ns ? (deadline_ns - now_ns) / NS_PER_MS : 0;

		snprintf(c->seconds, sizeof(c->seconds), "%llu.%03u", (unsigned long long)(left_ms / 1000),
			 (unsigned)(left_ms % 1000));
		c->argv[at++] = "-w";
		c->argv[at++] = c->seconds;
	}
	c->argv[at++] = c->key;
	c->argv[at++] = "--";
	ASSERT(at <= WORDS_BEFORE);
	memcpy(&c->argv[at], child->argv, words * sizeof(char *));
	return 0;
}

/* ---- starting it ---- */

/* Starts paxctl, and keeps the pipe on which it will report. Returns a pid or -errno. */
static pid_t spawn_paxctl(struct name_start *start, const char **argv, char *const *envp)
{
	char installed[PATH_MAX];
	int ends[2];

	if (pipe2(ends, O_CLOEXEC) < 0)
		return -errno;
	for (unsigned i = 0; i < 2; i++)
		ends[i] = descriptor_above_stdio(ends[i]);
	if (MIN(ends[0], ends[1]) <= STDERR_FILENO) {
		close(ends[0]);
		close(ends[1]);
		return -EMFILE;
	}
	pid_t pid = spawn(&(struct spawn){
		.file = find_own_program("paxctl", NULL, installed),
		.argv = argv,
		.envp = envp,
		.in = FD_NULL,
		.out = FD_NULL,
		.err = FD_NULL,
		.fd3 = ends[1],
		.resets_signals = true,
	});

	close(ends[1]);
	if (pid < 0)
		close(ends[0]);
	else
		start->told = ends[0];
	return pid;
}

int name_start_begin(struct name_start *start, struct paxshm_session *s, const struct paxshm_name *n,
		     uint64_t deadline_ns)
{
	struct command_line line;
	int rc = command_line_make(&line, s, n, deadline_ns);

	start->told = -1;
	if (rc)
		return rc;
	pid_t pid = spawn_paxctl(start, line.argv, n->child->envp);

	free(line.argv);
	if (pid < 0)
		return pid == -EAGAIN ? NAME_NO_PROCESS : pid;
	(void)wait_for_child(pid); /* this returns soon, because paxctl continues in a detached process */
	return 0;
}

int name_start_await(struct name_start *start, struct wait_limit wait_limit)
{
	struct pollfd p = { .fd = start->told, .events = POLLIN };
	int32_t told[2] = { 0 }; /* see tools/paxctl/commands/ensure.c */
	int rc = 0;

	while (rc == 0) {
		int n = poll(&p, 1, (int)LOOK_MS);

		if (n > 0)
			break;
		if (n < 0 && wait_limit.interrupted)
			*wait_limit.interrupted = true;
		rc = wait_limit_over(wait_limit);
	}
	if (rc == 0 && read(start->told, told, sizeof(told)) != sizeof(told))
		rc = -EIO;
	if (rc == 0 && told[1])
		rc = NAME_NO_PROCESS;
	else if (rc == 0)
		rc = told[0] > 0 ? -ECHILD : told[0];
	close(start->told);
	start->told = -1;
	return rc;
}
