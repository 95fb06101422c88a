/* SPDX-License-Identifier: Apache-2.0 */
/*
 * plan: what the actors of one episode do. An actor is a thread with one role. In every plan, all actors can finish
 * whatever the order of their steps, so an episode that does not end shows a fault of paxshm.
 */
#ifndef PAXSHM_TESTS_STORM_EPISODES_PLAN_H
#define PAXSHM_TESTS_STORM_EPISODES_PLAN_H

#include "lib/base/base.h"
#include "tests/path_key.h"

#define ACTORS_MAX 4u

enum subject { SUBJECT_LOCK, SUBJECT_NAME, SUBJECT_MESSAGE, SUBJECTS };

enum role {
	ROLE_WRITER,
	ROLE_READER,
	ROLE_CONVERTER,    /* a writer that becomes a reader */
	ROLE_VALUE_WRITER, /* a writer that sets the value, and erases it */
	ROLE_PERMIT,
	ROLE_COUNTER,
	ROLE_REGISTRANT,
	ROLE_FINDER,  /* waits until the registrant that stays is ready */
	ROLE_STOPPER, /* stops the first registrant */
	ROLE_SENDER,
	ROLE_CALLER,
	ROLE_RECEIVER, /* a second thread that receives in the session of the first actor */
};

/* How an actor waits. */
enum way {
	WAY_HOLDS,      /* it has the key before the others begin */
	WAY_HOLDS_WARM, /* the same, from a second acquire, which needs no agent */
	WAY_BLOCKS,
	WAY_POLLS,   /* PAXSHM_ASYNC */
	WAY_RETRIES, /* it times out, and then blocks */
	/* The remaining ways give up. */
	WAY_TRIES,
	WAY_TIMES_OUT,
	WAY_CANCELS,   /* paxshm_cancel() */
	WAY_WITHDRAWS, /* PAXSHM_ASYNC, and paxshm_lock_cancel() */
	WAY_CLOSES,    /* PAXSHM_ASYNC, and paxshm_close() */
	WAY_IS_KILLED,
};

/* What an actor does once it has the key. */
enum end {
	END_RELEASES,
	END_REPEATS, /* it releases, acquires and releases */
	END_CLOSES,
	END_DIES,
	END_STAYS, /* it keeps the key until all others have finished */
};

struct part {
	unsigned process, host; /* actors that agree in both share a session */
	enum role role;
	enum way way;
	enum end end;
	unsigned receives; /* the number of messages that it waits for */
	bool polls_mail;   /* it waits for them with paxshm_fd() */
	bool awaits_stop;
	uint64_t seed; /* of its pauses */
};

struct plan {
	unsigned number;
	enum subject subject;
	struct path_key key;
	unsigned permits;
	bool aims; /* the first actor releases just when its agent is busy */
	unsigned n;
	struct part parts[ACTORS_MAX];
};

/* Returns one of the arguments at random. An argument that is repeated is more likely. */
#define ONE_OF(random, ...) \
	((const int[]){ __VA_ARGS__ }[random_next(random) % ARRAY_LEN(((const int[]){ __VA_ARGS__ }))])

static inline bool one_in(uint64_t *random, unsigned n)
{
	return random_next(random) % n == 0;
}

static inline bool way_gives_up(enum way way)
{
	return way >= WAY_TRIES;
}

static inline bool way_is_async(enum way way)
{
	return way == WAY_POLLS || way == WAY_WITHDRAWS || way == WAY_CLOSES;
}

struct plan plan_make(uint64_t seed, unsigned number, unsigned hosts);
bool plan_shares_a_session(const struct plan *plan);
void part_print(const struct part *part);

#endif
