/* SPDX-License-Identifier: Apache-2.0 */
/* tables: checks of each host's tables, and of what programs read from them. */
#ifndef PAXSHM_TESTS_SIM_TABLES_H
#define PAXSHM_TESTS_SIM_TABLES_H

#include <stdint.h>

struct sim;
struct host;

/* ---- tables.c ---- */

void tables_after_step(struct sim *s, struct host *h);
void tables_check_asleep(struct sim *s, const struct host *h); /* compares the host's locks with its tables */
void tables_same_everywhere(struct sim *s);                    /* checks that all hosts have equal tables */
void tables_end(struct sim *s);                                /* the last checks, once all sessions are closed */

/* ---- reads.c ---- */

void reads_after_step(struct sim *s, struct host *h);
void reads_holder(struct sim *s, struct host *h, uint32_t key); /* checks what a program reads of a lock */
void reads_forget(struct sim *s, struct host *h);               /* is called when the host loses its memory */

#endif
