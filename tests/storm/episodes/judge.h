/* SPDX-License-Identifier: Apache-2.0 */
/*
 * judge: tells a stalled episode from a slow machine. While an episode does not end, the judge passes other new locks
 * round all hosts. A round counts if all actors sleep. The episode has stalled after STALL_ROUNDS rounds in which no
 * actor has made a step. Load slows the rounds down or leaves an actor runnable, so it causes no failure.
 */
#ifndef PAXSHM_TESTS_STORM_EPISODES_JUDGE_H
#define PAXSHM_TESTS_STORM_EPISODES_JUDGE_H

/* On a quiet machine these take less than the second after which threads and agents look again by themselves. */
#define STALL_ROUNDS 60u

/* Opens the judge's sessions, and moves the agents to their core. */
void judge_init(void);
/* Waits until one more actor is done, or fails the test. */
void judge_await_actor(void);
/* Returns the most rounds that any step has taken. */
unsigned judge_most_rounds(void);

#endif
