/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tables: what must hold of the tables of each host, and of what they show to its programs.
 *
 * Used by: the simulator.
 */
#ifndef PAXSHM_TESTS_SIM_TABLES_H
#define PAXSHM_TESTS_SIM_TABLES_H

#include <stdint.h>

struct sim;
struct host;

/* ---- tables.c ---- */

void tables_after_step(struct sim *s, struct host *h);
void tables_check_asleep(struct sim *s, const struct host *h); /* its host locks and requests agree with its tables */
void tables_same_everywhere(struct sim *s);                    /* all have applied the same */
void tables_end(struct sim *s);                                /* nobody is there any more */

/* ---- reads.c ---- */

void reads_after_step(struct sim *s, struct host *h);
void reads_holder(struct sim *s, struct host *h, uint32_t key); /* a program looks into the tables */
void reads_forget(struct sim *s, struct host *h);               /* its memory is new */

#endif
