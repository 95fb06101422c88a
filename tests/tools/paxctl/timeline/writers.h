/* SPDX-License-Identifier: Apache-2.0 */
/*
 * writers: the supervised program of a timeline. It is a command and perhaps its child, which are real processes. They
 * handle SIGTERM and go on writing.
 *
 * A writer writes when it is asked to, and the asker waits until it has written, is stopped or is dead. So the result
 * does not depend on the kernel's scheduler. kill() is replaced, and asks the receiver after each signal: a writer that
 * is continued and then killed at once always writes in between.
 */
#ifndef PAXSHM_TESTS_TOOLS_PAXCTL_TIMELINE_WRITERS_H
#define PAXSHM_TESTS_TOOLS_PAXCTL_TIMELINE_WRITERS_H

#include <stdbool.h>
#include <sys/types.h>

/* `record` gets "work" for each write, "term" when the command handles SIGTERM, and "dead" when all have ended. */
void writers_init(bool has_child, void (*record)(const char *word));

/* Forks the command, and returns its pid. The proxy of paxctl exec forks it instead, through exec_command(),
 * and then the command first prints "output". */
pid_t writers_start(void);

/* Lets each writer that can run write once. */
void writers_ask(void);

void writers_signal_command(int sig);
void writers_become_launchers(void);
void writers_kill_all(void); /* records nothing */

#endif
