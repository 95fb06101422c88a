/* SPDX-License-Identifier: Apache-2.0 */
/*
 * agent_driver: steps the agent (agent.h) and carries its actions out, in their order: frames to other hosts, wake-ups
 * of programs, sessions that are closed, lines of the log.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_AGENT_DRIVER_H
#define PAXSHM_TOOLS_PAXSHMD_IO_AGENT_DRIVER_H

#include "tools/paxshmd/agent.h"
#include "tools/paxshmd/io/message_wakes.h"

struct reactor;

struct agent_driver {
	/* Read once for each event, and once for the work of a turn: all steps of it have the same time. */
	uint64_t now_ns;       /* CLOCK_MONOTONIC */
	uint64_t boot_ns;      /* CLOCK_BOOTTIME, read after it: the agent's time */
	uint64_t suspended_ns; /* the difference of the two */
	uint64_t clock_gap_ns; /* CLOCK_REALTIME - CLOCK_MONOTONIC, read before them */
	uint64_t wake_at_ns;   /* the agent wants to be stepped by then */
	bool stepping;
	bool again;       /* more can be done at once */
	bool tidies;      /* and part of it is clean-up after dead sessions, which need not be done at once */
	int record_error; /* the era file could not be written, and the agent does not know yet */
	bool asleep;      /* agent_may_sleep() said yes: doorbells must be rung */
	struct message_wakes message_wakes;
};

/* The time of the steps that follow. */
void agent_driver_set_time(struct reactor *r, uint64_t now_ns);
/* The same, and measures anew for how long the machine was suspended. */
void agent_driver_read_clocks(struct reactor *r);

/* Not from within a step. */
void agent_driver_step(struct reactor *r, struct agent_event *e);
/* Lets the agent do what is due: once, or until nothing is left, but not for ever. */
void agent_driver_run(struct reactor *r);

/* Wakes some of those whom messages wake. True: more are left. */
bool agent_driver_wake_for_message(struct reactor *r);
void agent_driver_recorded(struct reactor *r); /* era_file_writer_fd() is readable */

/* For agent_config.take_memory. */
bool agent_driver_take_memory(void *reactor, uint32_t slot, uint64_t from, uint64_t to);

bool agent_driver_may_sleep(struct reactor *r);
void agent_driver_wake_up(struct reactor *r);

#endif
