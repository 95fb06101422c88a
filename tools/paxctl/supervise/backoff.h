/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backoff: when a program that has ended is started again. At once if it was fine; after 1 s if it died young, and
 * after twice as long each further time, up to a minute. The count passes to the next holder of the name, so this holds
 * for all hosts together: at most 30 starts in ten minutes, however long each of them lives.
 *
 * Pure. Used by: run_name.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_BACKOFF_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_BACKOFF_H

#include <stdint.h>

/* How many failures there are now that a program has ended which ran for `lived_ms`. */
unsigned backoff_count(unsigned failures, uint64_t lived_ms);
/* The same for a program that has not failed: its host was lost. */
unsigned backoff_forgive(unsigned failures, uint64_t lived_ms);
/* How long to wait after so many failures. */
uint64_t backoff_ms(unsigned failures);

#endif
