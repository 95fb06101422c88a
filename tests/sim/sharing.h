/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sharing: programs that acquire shared locks as libpaxshm does, through the agent or without it (readers.c), and the
 * checks of shared holders (sharing_oracle.c).
 *
 *   WAITS --granted--> HOLDS --> LEAVES (pushes its release, and awaits no answer) --> IDLE
 *
 * A thread counts as a shared holder from the moment the grant is visible until it releases, its agent learns of its
 * death, or its host's incarnation ends.
 */
#ifndef PAXSHM_TESTS_SIM_SHARING_H
#define PAXSHM_TESTS_SIM_SHARING_H

#include <stdbool.h>
#include <stdint.h>

#include "shm/gate/gate_share.h"

struct sim;
struct host;
struct client;
struct thread;
struct key;
struct state_view;
struct share;

struct sharing {    /* a thread's state for shared locks */
	bool wants; /* its call is for shared mode */
	bool shares;
	uint16_t limit; /* the semaphore's limit; 0: the call is not for a permit */
	uint64_t claim;
	uint64_t incarnation;             /* the host's incarnation at the time of the grant */
	uint64_t at_ns;                   /* the simulated time of the grant */
	uint64_t asked_ns, asked_mono_ns; /* when the thread asked for the lock, by its host's two clocks */
	/* The state of an acquisition without the agent (readers.c). */
	uint8_t step;
	struct share_note *note; /* its record as a reader in shared memory; NULL: none */
	struct share_offer offer;
};

struct shared_on { /* the last shared grant of one key on one host */
	uint64_t delegation, token;
};

#define SHARED_TOLD 32u
struct shared_told {
	uint64_t token, start;
	uint32_t pid;
	uint16_t host, limit;
};

/* ---- sharing.c: programs ---- */

void sharing_asks(struct sim *s, struct client *c, struct thread *t);    /* notes that a request was pushed */
void sharing_release(struct sim *s, struct client *c, struct thread *t); /* starts a release */
void sharing_leave(struct sim *s, struct client *c, struct thread *t);   /* runs the next step of a release */

/* ---- readers.c: without the agent ---- */

bool readers_acquire(struct sim *s, struct client *c, struct thread *t); /* false: the thread must ask the agent */
void readers_release(struct sim *s, struct client *c, struct thread *t);
void readers_rest(struct sim *s, struct client *c, struct thread *t);   /* idles, or acquires again at once */
bool readers_draws_next(const struct thread *t);                        /* its next step may make it a holder */
void readers_thread(struct sim *s, struct client *c, struct thread *t); /* runs the thread's next step */

void readers_check_holder(struct sim *s, const struct host *h, const struct state_view *view, const struct client *c,
			  const struct thread *t);
void readers_check_state(struct sim *s, const struct host *h, const struct state_view *view);
bool readers_will_report(const struct sim *s, const struct host *h, uint32_t gate);

/* ---- converting.c: from exclusive to shared ---- */

bool converting_begins(struct sim *s, struct client *c, struct thread *t); /* sometimes converts instead of releasing */
struct ring_request converting_request(const struct sim *s, const struct thread *t);
void converting_told(struct sim *s, struct client *c, struct thread *t, const struct ring_completion *answer);
void converting_answered(struct sim *s, struct client *c, struct thread *t); /* the thread has read the answer */
bool converting_is_unanswered(const struct thread *t);                       /* also true after a refusal */
void converting_taint(struct sim *s, const struct host *h); /* drops the host's unanswered conversions */

/* ---- sharing_oracle.c: checks ---- */

void sharing_granted(struct sim *s, const struct host *h, struct client *c, struct thread *t,
		     const struct ring_completion *answer);
/* Checks an exclusive grant of host `h` against the shared holders and their tokens. */
void sharing_alone(struct sim *s, const struct host *h, struct key *k, uint64_t incarnation, uint64_t token);
/* Is called when the reference model ends a host's shared delegation or one of its permits. */
void sharing_ended(struct sim *s, struct key *k, const struct share *share);
void sharing_host_down(struct sim *s, uint16_t host);
void sharing_drop(struct sim *s, struct client *c, struct thread *t); /* the thread stops counting as a holder */
void sharing_check_state(struct sim *s, const struct host *h, const struct state_view *view);
void sharing_check_asleep(struct sim *s, const struct host *h);
/* sharing_named() checks an answer that names a shared holder; sharing_nobody() one that reports no holder. */
void sharing_named(struct sim *s, const struct key *k, const struct ring_completion *answer);
void sharing_nobody(struct sim *s, const struct key *k, uint64_t since_ns);
bool sharing_has_token(const struct sim *s, const struct key *k, uint64_t token);
void sharing_survives(struct sim *s, const struct host *h); /* counts the holders that outlive an agent's restart */
void sharing_end(struct sim *s);

#endif
