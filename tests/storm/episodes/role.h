/* SPDX-License-Identifier: Apache-2.0 */
/* role: the calls of libpaxshm that each role makes. An unexpected result fails the test. */
#ifndef PAXSHM_TESTS_STORM_EPISODES_ROLE_H
#define PAXSHM_TESTS_STORM_EPISODES_ROLE_H

#include "tests/storm/episodes/stage.h"

struct actor {
	unsigned index;
	const struct part *part;
	paxshm_session *session;    /* NULL: the actor has closed it */
	paxshm_lock_handle *handle; /* of the key */
	bool holds;                 /* it has the lock, the permit or the name */
	uint64_t random;
};

/* Records the actor's next step, which shows the judge that the previous one has ended. */
void role_step(const struct actor *a, const char *step);
void role_expect(const struct actor *a, int rc);
/* Returns a random time of up to a few round trips between agents. role_nap() sleeps for such a time. */
unsigned role_pause_us(struct actor *a);
void role_nap(struct actor *a);

void role_begin(struct actor *a);
/* Makes the call in which the role waits, and returns its result. */
int role_wait(struct actor *a, enum way way);
/* Does what the role does while it holds the key. */
void role_use(struct actor *a);
void role_release(struct actor *a);
void role_close(struct actor *a);

#endif
