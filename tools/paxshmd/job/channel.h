/* SPDX-License-Identifier: Apache-2.0 */
/* channel: the agent's end of lib/job/job_channel.h: lines on standard input and output. */
#ifndef PAXSHM_TOOLS_PAXSHMD_JOB_CHANNEL_H
#define PAXSHM_TOOLS_PAXSHMD_JOB_CHANNEL_H

#include <stddef.h>

#include "lib/job/job_channel.h"

struct channel {
	char node[JOB_NODE_BYTES]; /* this node's name in its lines */
	bool closed;               /* no more input will come */
	bool told_to_end;          /* the coordinator has sent "end" */
	struct job_input input;
};

/* The descriptor to poll; -1 after the end of the input. */
int channel_fd(const struct channel *c);

/* Takes the next line, without its newline. It does not wait, and returns false if there is no line now. The line "end"
 * is not returned, but sets `told_to_end`. */
bool channel_read(struct channel *c, char ret[JOB_LINE_MAX]);

static inline bool channel_is_over(const struct channel *c)
{
	return c->closed || c->told_to_end;
}

/* Writes "paxshm KIND NODE", and the formatted words, which are cut to fit. `format` may be NULL. */
void channel_write(const struct channel *c, const char *kind, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* Writes such a line with a reason. `fd` is STDOUT_FILENO for the coordinator. `words` may be NULL. */
void channel_write_to(const struct channel *c, int fd, const char *kind, enum reason reason, const char *words);

#endif
