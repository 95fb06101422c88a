/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stopwatch: a program that acquires and releases all the time, and keeps the longest time that this took. Tests print
 * such times and do not judge them: they depend on the machine, and on what else it does. Each acquire has a new key,
 * because a warm lock would not wait for the agent.
 *
 * Needs the library alone, so stopwatch_main.c is a program of its own.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_STOPWATCH_H
#define PAXSHM_TESTS_CLUSTER_RIGS_STOPWATCH_H

#include <stdint.h>
#include <sys/types.h>

struct stopwatch {
	pid_t pid;
	uint64_t rounds, slowest_ns;
};

/* In a child, which ends with its parent. `socket` NULL: the default. Returns NULL if it cannot be started. */
struct stopwatch *stopwatch_start(const char *socket);
/* Waits until the program has gone on. The longest acquire and release since the last call, in microseconds; -1: a call
 * failed, or has not returned for half a minute. */
int stopwatch_lap_us(struct stopwatch *w);
void stopwatch_stop(struct stopwatch *w);

#endif
