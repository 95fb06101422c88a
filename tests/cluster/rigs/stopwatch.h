/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stopwatch: a process that acquires and releases locks in a loop, and records the longest time that this took. Tests
 * print such times but do not assert on them, because they depend on the machine and its load. Each acquire has a new
 * key, because a warm lock would not wait for the agent.
 *
 * The code needs only the library, so stopwatch_main.c can make it a program for scripts.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_STOPWATCH_H
#define PAXSHM_TESTS_CLUSTER_RIGS_STOPWATCH_H

#include <stdint.h>
#include <sys/types.h>

struct stopwatch {
	pid_t pid;
	uint64_t rounds, slowest_ns;
};

/* Starts the loop in a child that dies with its parent. `socket` is NULL for the default. Returns NULL on failure. */
struct stopwatch *stopwatch_start(const char *socket);
/* Waits until the loop has made progress. Returns the longest acquire and release since the last call, in microseconds,
 * or -1 if a call has failed or has not returned for 30 seconds. */
int stopwatch_lap_us(struct stopwatch *w);
void stopwatch_stop(struct stopwatch *w);

#endif
