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
	/* The clocks are read once for each event, and once for the work of a turn. All steps that follow use that
	 * time. */
	uint64_t now_ns;       /* CLOCK_MONOTONIC */
	uint64_t boot_ns;      /* CLOCK_BOOTTIME, read after it: the agent's time */
	uint64_t suspended_ns; /* the difference of the two */
	uint64_t clock_gap_ns; /* CLOCK_REALTIME - CLOCK_MONOTONIC, read before them */
	uint64_t wake_at_ns;   /* the agent wants to be stepped by then */
	bool stepping;
	bool again;       /* more can be done at once */
	bool tidies;      /* part of that is clean-up after dead sessions, which can wait */
	int record_error; /* the era file could not be written, and the agent does not know yet */
	bool asleep;      /* agent_may_sleep() returned true: programs must ring the doorbell to wake the agent */
	struct message_wakes message_wakes;
};

/* Sets the time for the following steps. `now_ns` is CLOCK_MONOTONIC. */
void agent_driver_set_time(struct reactor *r, uint64_t now_ns);
/* Sets that time to now, and measures anew for how long the machine was suspended. */
void agent_driver_read_clocks(struct reactor *r);

/* Steps the agent with an event, and carries out its actions. It must not be called from within a step. */
void agent_driver_step(struct reactor *r, struct agent_event *e);
/* Steps the agent until nothing is due, but only a bounded number of times, and only once during a clean-up. */
void agent_driver_run(struct reactor *r);

/* Wakes a few of the threads for which messages have arrived. Returns true if more are left. */
bool agent_driver_wake_for_message(struct reactor *r);
void agent_driver_recorded(struct reactor *r); /* call it when era_file_writer_fd() is readable */

/* Implements agent_config.take_memory: allocates the pages of a range of the session's segment. */
bool agent_driver_take_memory(void *reactor, uint32_t slot, uint64_t from, uint64_t to);

bool agent_driver_may_sleep(struct reactor *r);
void agent_driver_wake_up(struct reactor *r);

#endif
