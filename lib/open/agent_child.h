/* SPDX-License-Identifier: Apache-2.0 */
/*
 * agent_child: the `paxshmd --job` that the first rank of a node or paxshm_join() starts, and the lines of
 * lib/job/job_channel.h that pass between them. Failures are explained to open_refuse().
 *
 * If the rank dies, the kernel closes the channel. The agent then ends with the last program of the group.
 */
#ifndef PAXSHM_LIB_OPEN_AGENT_CHILD_H
#define PAXSHM_LIB_OPEN_AGENT_CHILD_H

#include <stddef.h>
#include <sys/types.h>

#include "lib/job/job_channel.h"
#include "lib/session/descriptor.h"

struct agent_child {
	pid_t pid; /* 0: there is none */
	int channel;
	struct file_id channel_id;
};

/* What is needed only until the agent is ready. */
struct agent_output {
	int log; /* its standard error: a file in memory; -1: none */
	struct job_input input;
	char text[JOB_LINE_MAX]; /* of the line that was read last */
};

/* Starts the agent. If `program` is NULL, paxshmd is searched as paxshm_mpi_open(3) describes. The caller closes
 * output->log, also after a failure. */
int agent_child_start(struct agent_child *ret, const char *program, struct agent_output *output);

/* Sends text to the agent. Returns 0, or -ETIMEDOUT without an explanation. If the agent has ended, agent_child_read()
 * reports that. */
int agent_child_send(const struct agent_child *child, const char *text, size_t len, uint64_t deadline_ns);

/* Returns 1 and the agent's next line, which points into `output`, or 0 at the deadline. Returns -EHOSTDOWN if the
 * agent has failed or ended; if it has hung up and there is no log, -ECONNREFUSED without an explanation. */
int agent_child_read(const struct agent_child *child, struct agent_output *output, uint64_t deadline_ns,
		     struct job_line *ret);

/* For an agent with the setting `shared`, which detaches itself: closes the channel. Accepts a zeroed structure. */
void agent_child_leave(struct agent_child *child);

/* Tells the agent to end, and waits until it has. Accepts a zeroed structure. */
void agent_child_stop(struct agent_child *child);

#endif
