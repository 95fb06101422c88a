/* SPDX-License-Identifier: Apache-2.0 */
/* names: programs that use names, with their checks (names.c), and the reference model of the name table
 * (reference_names.c). */
#ifndef PAXSHM_TESTS_SIM_NAMES_H
#define PAXSHM_TESTS_SIM_NAMES_H

#include "shm/session/ring.h"
#include "shm/state/command.h"

struct sim;
struct host;
struct client;
struct thread;

#define SIM_NAMES 3u
#define SIM_NAME_HOSTS 8u /* more than SIM_HOSTS */

struct naming { /* the state of a thread that uses a name */
	enum { NAMING_WAITS, NAMING_REPORTS, NAMING_LEAVES, NAMING_WATCHES, NAMING_STOPS } step;
	uint8_t name, reports;
	bool registers; /* its acquire request also publishes a state */
	uint32_t pid;   /* the pid that it publishes, unique for each thread */
	uint64_t claim, saw;
	uint64_t stopped_in; /* the host's incarnation in which the name was stopped while it waited; 0: never */
	uint64_t installed;  /* how many snapshots the host's agent had installed by then */
};

struct named { /* the holder of a name, according to the answers that programs got */
	struct client *owner;
	struct thread *thread;
	uint64_t incarnation, token;
	uint64_t agreed_token; /* the highest token that was ever published */
};

struct agreed_name {
	uint32_t row; /* 0: the name is not in the table */
	uint64_t delegation, incarnation, base;
	uint16_t host;
	bool died;
	uint64_t died_order; /* orders the names without a holder by when they were released */
	unsigned n_queue;
	struct name_waiter {
		uint16_t host;
		uint64_t incarnation;
	} queue[SIM_NAME_HOSTS];
	struct name_row published; /* `seq` and `address` are not used */
};

struct sim_names {
	struct named named[SIM_NAMES];
	/* The reference model of the name table. */
	uint64_t token_floor, delegations, died_order;
	uint32_t waits, rows_high, n_free, free[SIM_NAMES]; /* as in struct reference */
	uint32_t sweep[SIM_NAME_HOSTS]; /* [host]: the first row of the next SWEEP of its names; 0: none is due */
	bool others;                    /* the log has commands for names that this model does not track */
	struct agreed_name at[SIM_NAMES];
};

void names_begin(struct sim *s, struct client *c, struct thread *t);
struct ring_request names_request(struct sim *s, const struct thread *t, struct name_report *ret_report);
void names_pushed(struct sim *s, struct client *c, struct thread *t);
void names_answered(struct sim *s, struct client *c, struct thread *t); /* the program has read the answer */
/* Checks an answer at the moment when the agent publishes it. */
void names_told(struct sim *s, const struct host *h, struct client *c, struct thread *t,
		const struct ring_completion *answer);
void names_stopped(struct sim *s, const struct agreed_name *n); /* is called before a stop refuses the waiters */
void names_ended(struct sim *s, const struct client *c);
void names_check(struct sim *s, const struct host *h);
void names_check_asleep(struct sim *s, const struct host *h);
bool names_wait_for_room(const struct host *h, const struct client *c);

void reference_names_begin(struct sim *s, uint32_t era);
void reference_names_apply(struct sim *s, const struct command *c);
void reference_names_host_ended(struct sim *s, uint16_t host);
void reference_names_compare(struct sim *s, const struct host *h);

#endif
