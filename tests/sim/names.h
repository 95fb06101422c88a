/* SPDX-License-Identifier: Apache-2.0 */
/* names: programs that have names, and what must hold of them (names.c); the agreed state of names, as the reference
 * has it (reference_names.c). */
#ifndef PAXSHM_TESTS_SIM_NAMES_H
#define PAXSHM_TESTS_SIM_NAMES_H

#include "shm/session/ring.h"
#include "shm/state/command.h"

struct sim;
struct host;
struct client;
struct thread;

#define SIM_NAMES 3u
#define SIM_NAME_HOSTS 8u /* more than there are */

struct naming { /* what a thread does with a name */
	enum { NAMING_WAITS, NAMING_REPORTS, NAMING_LEAVES, NAMING_WATCHES, NAMING_STOPS } step;
	uint8_t name, reports;
	bool registers; /* its request brings a report */
	uint32_t pid;   /* in its reports: no other thread's */
	uint64_t claim, saw;
	uint64_t stopped_in; /* a stop for all has met it in this incarnation of its host; 0: none has */
	uint64_t installed;  /* snapshots of that host's agent until then */
};

struct named { /* who is behind a name, as programs were told */
	struct client *owner;
	struct thread *thread;
	uint64_t incarnation, token;
	uint64_t agreed_token; /* the highest that was ever published */
};

struct agreed_name {
	uint32_t row; /* 0: nobody has it or died with it */
	uint64_t delegation, incarnation, base;
	uint16_t host;
	bool died;
	uint64_t died_order; /* without a delegation: rises with each death */
	unsigned n_queue;
	struct name_waiter {
		uint16_t host;
		uint64_t incarnation;
	} queue[SIM_NAME_HOSTS];
	struct name_row published; /* but for seq and address */
};

struct sim_names {
	struct named named[SIM_NAMES];
	/* The reference. */
	uint64_t token_floor, delegations, died_order;
	uint32_t waits, rows_high, n_free, free[SIM_NAMES]; /* as in struct reference */
	uint32_t sweep[SIM_NAME_HOSTS]; /* [host]: the row that its next SWEEP begins with; 0: none is due */
	bool others;                    /* commands came of names that are not these */
	struct agreed_name at[SIM_NAMES];
};

void names_begin(struct sim *s, struct client *c, struct thread *t);
struct ring_request names_request(struct sim *s, const struct thread *t, struct name_report *ret_report);
void names_pushed(struct sim *s, struct client *c, struct thread *t);
void names_answered(struct sim *s, struct client *c, struct thread *t); /* the program has read it; */
/* it can */
void names_told(struct sim *s, const struct host *h, struct client *c, struct thread *t,
		const struct ring_completion *answer);
void names_stopped(struct sim *s, const struct agreed_name *n); /* for all; before its queue is emptied */
void names_ended(struct sim *s, const struct client *c);
void names_check(struct sim *s, const struct host *h);
void names_check_asleep(struct sim *s, const struct host *h);
bool names_wait_for_room(const struct host *h, const struct client *c);

void reference_names_begin(struct sim *s, uint32_t era);
void reference_names_apply(struct sim *s, const struct command *c);
void reference_names_host_ended(struct sim *s, uint16_t host);
void reference_names_compare(struct sim *s, const struct host *h);

#endif
