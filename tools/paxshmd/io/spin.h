/* SPDX-License-Identifier: Apache-2.0 */
/*
 * spin: whether an agent with nothing to do polls for a moment before it sleeps. A wake-up on another core costs 10 to
 * 30 us and more, so what arrives within one round trip of the cluster is cheaper to poll for.
 *
 * Polling pays only while events come soon, and must not take the core from other processes:
 *   - The agent polls for SPIN_NS after work for programs (not after heartbeats), and only if it may use several cores.
 *   - Credit tells whether it pays: one more for an event within SPIN_NS, found by polling or after a sleep that short;
 *     one less for polling in vain. Without credit the agent sleeps.
 *   - Each poll yields the core first. If the core does not come back within SPIN_AWAY_NS, another process needs it,
 *     and the agent does not poll for SPIN_REST_TIMES as long; for twice as long each time this happens again.
 *   - A program that was woken on the agent's core can run only when the agent sleeps. So the agent sleeps, unless
 *     programs have made requests since: then that program has run.
 *   - A real-time process yields to no ordinary one, so the agent becomes an ordinary one before it polls (priority.h).
 *
 * Pure: time comes in, and so does the function that changes the priority.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SPIN_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SPIN_H

#include <stdint.h>

#define SPIN_NS 100000ull
#define SPIN_REST_TIMES 8u
#define SPIN_REST_MAX_NS 2000000000ull
#define SPIN_AWAY_NS 60000ull /* longer than another agent and its programs need between two sleeps */
#define SPIN_CREDIT_MAX 16u
#define SPIN_QUIET_NS 10000000ull /* after so long without work for programs, background work may run */

struct spin {
	bool able; /* more than one core */
	/* Makes the agent an ordinary process, and returns 0; or a pretended wait for the core if it starved the last
	 * time. NULL means that the agent is not real-time. */
	uint64_t (*step_aside)(void);
	bool polling;        /* the agent is polling, and has found nothing yet */
	bool owes_core;      /* a program was woken on the agent's core */
	uint64_t owes_since; /* the count of requests at that time */
	unsigned credit;
	uint64_t until_ns; /* poll until then */
	uint64_t rest_until_ns, rest_ns;
};

/* Notes that work for programs was done at now_ns. */
void spin_worked(struct spin *s, uint64_t now_ns);

/* Returns whether no work for programs was done for SPIN_QUIET_NS. */
bool spin_is_quiet(const struct spin *s, uint64_t now_ns);

/* Notes that a program which slept on the agent's core was woken. Here and below, `requests` is the count of all
 * requests that programs have made. */
void spin_woke_program(struct spin *s, uint64_t requests);

/* Decides what an idle agent does: true means poll, false means sleep. */
bool spin_polls(struct spin *s, uint64_t now_ns, uint64_t requests);

/* Notes that the core was yielded from before_ns to now_ns. */
void spin_yielded(struct spin *s, uint64_t before_ns, uint64_t now_ns);

/* Notes an event that came after a sleep of `slept_ns`. That is 0 if polling has found the event. */
void spin_event(struct spin *s, uint64_t slept_ns);

#endif
