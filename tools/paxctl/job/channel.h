/* SPDX-License-Identifier: Apache-2.0 */
/*
 * channel: the running launchers of a job, and the lines that pass through them to and from the agents.
 *
 * All launchers get the same text, each at its own pace. Only channel_wait() blocks, and it always reads from all of
 * them, so a launcher that writes before it reads cannot cause a deadlock.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_CHANNEL_H
#define PAXSHM_TOOLS_PAXCTL_JOB_CHANNEL_H

#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#include "tools/paxctl/job/launcher.h"

#define CHANNEL_LOG_BYTES 2048u

struct line_reader {
	int fd; /* -1: closed */
	struct job_input input;
};

/* One launcher process. */
struct launch {
	const char *host; /* NULL: it starts the agents of many hosts */
	pid_t pid;        /* 0: it has ended */
	int status;       /* of waitpid(), once it has ended */
	size_t sent;      /* bytes of the channel's `text` that were sent to it */
	struct line_reader output, errors;
	/* Its latest lines that were not for the coordinator, without info and notice lines. */
	char log[CHANNEL_LOG_BYTES];
};

struct channel {
	/* Set by the caller. `line` gets the output, and returns false for a line that belongs in the log. `ended` is
	 * called after the last line of a launcher. */
	bool (*line)(void *context, struct launch *from, const char *line);
	void (*ended)(void *context, struct launch *launch);
	void *context;
	bool verbose; /* print the log instead of keeping it */

	FILE *input; /* the caller writes here what all agents are to read; NULL after channel_close_input() */
	char *text;  /* all that was written to `input` */
	size_t len;
	struct launch *launches;
	unsigned count, running;
	bool killing;
	struct pollfd *polled;
};

/* Starts the launchers. On failure it prints the reason and returns false; some launchers may then be running. */
bool channel_open(struct channel *c, const struct launcher *l);
/* Closes the descriptors. Launchers that still run are left alone. */
void channel_release(struct channel *c);

/* Ends the input: the agents read end of file after the text that was written so far. */
void channel_close_input(struct channel *c);
/* Waits until a launcher is ready, `wake_fd` is readable or the deadline has come. Then it sends and receives what it
 * can. */
void channel_wait(struct channel *c, int wake_fd, uint64_t deadline_ns);
/* Reaps the launchers that have ended, and calls `ended` for each. Call it after SIGCHLD. */
void channel_reap(struct channel *c);
/* Signals the launchers that still run. */
void channel_kill(struct channel *c, int sig);

void launch_print_log(struct launch *l);

#endif
