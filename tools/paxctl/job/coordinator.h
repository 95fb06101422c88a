/* SPDX-License-Identifier: Apache-2.0 */
/*
 * coordinator: paxctl's side of lib/job/job_channel.h. It forwards the agents' roll calls and knows who has answered.
 *
 *   STARTING --all are ready--> SERVING --coordinator_end()--> ENDING
 *       `--an agent fails, a launcher ends, coordinator_give_up()--> FAILED --coordinator_end()--> FAILED
 *
 * The caller drives it with channel_wait() and channel_reap(). Only the first failure of a start is printed.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_COORDINATOR_H
#define PAXSHM_TOOLS_PAXCTL_JOB_COORDINATOR_H

#include "lib/job/job_settings.h"
#include "tools/paxctl/job/channel.h"
#include "tools/paxctl/job/report.h"

enum coordinator_state { COORDINATOR_STARTING, COORDINATOR_SERVING, COORDINATOR_ENDING, COORDINATOR_FAILED };

struct node {
	char name[PAXSHM_NAME_BYTES]; /* as its agent reports it */
	unsigned launch;              /* index of the launch that started its agent */
	char *line;                   /* its line of this roll call; NULL: none yet, or it is ready */
	bool answered;                /* in this roll call */
	bool gone;                    /* its agent has ended or failed, or its launcher has ended */
	bool is_cut_off;              /* it was lost when the most recent launcher ended */
};

struct coordinator {
	enum coordinator_state state;
	const struct launcher *launcher;
	struct channel channel;
	struct report report;
	bool joins_pool;
	bool has_told;      /* an agent has said what it waits for */
	bool job_is_ending; /* set by the caller after SIGTERM; launchers that end then are not reported */
	unsigned roll_call, answers;
	/* With a launcher for each host, the nodes are in the order of the hosts, else in that of their first lines. */
	unsigned named;
	struct node nodes[JOB_NODES_MAX];
};

/* Starts the launchers and sends the settings. `c` is zeroed. The state is STARTING or FAILED afterwards. */
void coordinator_begin(struct coordinator *c, const struct launcher *l, const struct job_settings *settings,
		       bool verbose);
/* Fails the start after a timeout of `seconds`, and prints the nodes that have not answered. */
void coordinator_give_up(struct coordinator *c, double seconds);
/* Tells the agents to end: at once, or else when the job's programs have ended. */
void coordinator_end(struct coordinator *c, bool at_once);
/* Prints the nodes whose agents have not confirmed their end. Call it after coordinator_end(). */
void coordinator_name_remaining(struct coordinator *c);
void coordinator_release(struct coordinator *c);

#endif
