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

/* Searches for a deadlock. A failed search reports none, because the rest of the output of paxctl why is still
 * useful. */
void why_deadlock_find(paxshm_session *s, const char *key, struct why_deadlock *ret);

void why_deadlock_print(const struct why_deadlock *d);
void why_deadlock_advise(const struct why_deadlock *d, char out[ADVICE_TEXT]); /* only if a deadlock was found */
json_t *why_deadlock_json(const struct why_deadlock *d);                       /* null: there is none */

#endif
