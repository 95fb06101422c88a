/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backoff: computes the delay before a program is restarted. The delay is 0 without failures, 1 s after a run of less
 * than a minute, and doubles with each further such run, up to a minute. The failure count passes to the next holder of
 * the name, so all hosts together start the program at most 30 times in ten minutes, however long each run lasts.
 *
 * The functions have no side effects. Used by: run_name.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_BACKOFF_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_BACKOFF_H

#include <stdint.h>

/* Returns the new failure count after a program has ended that ran for `lived_ms`. */
unsigned backoff_count(unsigned failures, uint64_t lived_ms);
/* Like backoff_count(), but never adds a failure. It is for a program that ended because its host was lost. */
unsigned backoff_forgive(unsigned failures, uint64_t lived_ms);
/* Returns the delay before the next start. */
uint64_t backoff_ms(unsigned failures);

#endif
