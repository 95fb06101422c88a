/* SPDX-License-Identifier: Apache-2.0 */
/*
 * why_deadlock: the deadlock that keeps a lock held, in words and as JSON.
 *
 * Used by: paxctl why.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_WHY_WHY_DEADLOCK_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_WHY_WHY_DEADLOCK_H

#include "tools/paxctl/views/why/explain.h"

struct why_deadlock {
	unsigned n;    /* 0: none was found */
	bool possible; /* it may end by itself */
	struct paxshm_deadlock_member members[PAXSHM_DEADLOCK_MAX];
};

/* Finds none if the search fails: all else that paxctl why says is still of use. */
void why_deadlock_find(paxshm_session *s, const char *key, struct why_deadlock *ret);

void why_deadlock_print(const struct why_deadlock *d);
void why_deadlock_advise(const struct why_deadlock *d, char out[ADVICE_TEXT]); /* there is one */
json_t *why_deadlock_json(const struct why_deadlock *d);                       /* null: there is none */

#endif
