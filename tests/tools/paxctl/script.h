/* SPDX-License-Identifier: Apache-2.0 */
/* script: a command of a test, and what it wrote. For the suites of child, guard and front. */
#ifndef PAXSHM_TESTS_TOOLS_PAXCTL_SCRIPT_H
#define PAXSHM_TESTS_TOOLS_PAXCTL_SCRIPT_H

#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "tools/paxctl/supervise/child.h"

/* What the command writes there shows that it ran; the end of file, that all who might have run are gone. */
static int ran[2];
static sigset_t usual_mask;

/* As in the guard: a signal may come at any time and hit nobody. */
static inline void script_setup(void)
{
	sigset_t all;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &usual_mask);
	cr_assert_eq(pipe(ran), 0);
}

/* sh -c SCRIPT, with `ran` as its standard output. */
static inline int script_start_in(struct child *c, const char *script, pid_t group, const sigset_t *mask)
{
	char line[512], *argv[] = { "sh", "-c", line, NULL };

	snprintf(line, sizeof(line), "exec >/dev/fd/%d; %s", ran[1], script);
	return child_fork(c, &(struct child_plan){ "the key", argv, group, mask, 0, !group });
}

static inline int script_start(struct child *c, const char *script)
{
	return script_start_in(c, script, getpgrp(), &usual_mask);
}

/* All that the command wrote, once every process that could write is gone. */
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

/* Until the command says that it stands. */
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
