/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stage: the memory that the main process shares with the actors. There are ACTORS_MAX processes of actors. Each has a
 * session with every host and a thread for every part, so that a plan can put any part into any process.
 */
#ifndef PAXSHM_TESTS_STORM_EPISODES_STAGE_H
#define PAXSHM_TESTS_STORM_EPISODES_STAGE_H

#include <semaphore.h>

#include "lib/paxshm.h"
#include "tests/storm/episodes/plan.h"

#define STAGE_HOSTS 8u
#define STAGE_TIMEOUT_MS 60000u /* it only guards against a hang */

struct stage {
	unsigned hosts;
	char **sockets;
	unsigned agents_core, actors_core;
	struct plan plan;
	struct stage_process {
		pid_t pid;
		_Atomic bool has_died; /* as planned */
		sem_t go[ACTORS_MAX];
	} processes[ACTORS_MAX];
	sem_t done; /* each actor posts it when it has finished; one that stays posts it again after `over` */
	sem_t over;
	_Atomic unsigned steps;               /* rises whenever an actor begins another step */
	const char *_Atomic step[ACTORS_MAX]; /* what each actor is doing; a literal, valid in all processes */
	_Atomic bool has_failed;
};

extern struct stage *stage;

void stage_init(char **sockets, unsigned hosts);
paxshm_session *stage_open(unsigned host);
void stage_pin(pid_t thread_or_0, unsigned core);
void stage_start_actor(unsigned i);

/* Prints the message and the state of the episode, and fails the test. Any process may call it. */
_Noreturn void stage_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
