/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a shell script as paxctl's command and captures its output, for the suites child, guard and foreground. */
#ifndef PAXSHM_TESTS_TOOLS_PAXCTL_SCRIPT_H
#define PAXSHM_TESTS_TOOLS_PAXCTL_SCRIPT_H

#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "tools/paxctl/supervise/child.h"

/* The command's output pipe. Output shows that the command ran, and end of file that all its processes have exited. */
static int ran[2];
static sigset_t usual_mask;
static bool has_heirs; /* of the plan */

/* Blocks all signals, as the guard does, and creates the output pipe. */
static inline void script_setup(void)
{
	sigset_t all;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &usual_mask);
	cr_assert_eq(pipe(ran), 0);
}

/* Forks `sh -c SCRIPT` with the pipe `ran` as its standard output. */
static inline int script_start_in(struct child *c, const char *script, pid_t group, const sigset_t *mask)
{
	char line[512], *argv[] = { "sh", "-c", line, NULL };

	snprintf(line, sizeof(line), "exec >/dev/fd/%d; %s", ran[1], script);
	return child_fork(c, &(struct child_plan){ "the key", argv, group, mask, 0, !group, has_heirs });
}

static inline int script_start(struct child *c, const char *script)
{
	return script_start_in(c, script, getpgrp(), &usual_mask);
}

/* Returns the command's whole output, after all its processes have exited. */
static inline const char *script_written(void)
{
	static char text[256];
	size_t len = 0;
	ssize_t n;

	close(ran[1]);
	while ((n = read(ran[0], text + len, sizeof(text) - 1 - len)) > 0)
		len += (size_t)n;
	text[len] = 0;
	return text;
}

static inline void script_await(void)
{
	char line[6];

	cr_assert_eq(read(ran[0], line, sizeof(line)), sizeof(line)); /* "ready\n", written at once */
}

static inline int script_go(struct child *c)
{
	return child_go(c, &(struct child_word){ .tokens = { 77 }, .owner_died = true });
}

#endif
