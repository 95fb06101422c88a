/* SPDX-License-Identifier: Apache-2.0 */
/*
 * crew: programs on all hosts that acquire and release for as long as the storm lasts, and write down what they saw,
 * with times, in memory that outlives them. Each is a process of its own, stopped and killed at any instruction.
 *
 * What an owner writes goes to a resource that checks tokens: one word a key, the greatest token that it was
 * ever shown, and whether its writer is inside. Independently of all times these must hold, and the first that does
 * not is kept in words:
 *
 *   who is refused there, because a greater token was there before, is told by a check that it is not the owner;
 *   who finds another of the same era inside was told PAXSHM_OWNER_DIED, and without leases that other process is gone;
 *   who finds that a greater token came while it was inside is told that it is not the owner, and cannot release;
 *   nothing is lost or suspended before the deadline that its owner was shown, nor, without leases, at all, and no
 *   session is over, on a host whose life (its keeper's) goes on;
 *   without leases no acquire takes 15 seconds, and none is refused unless it asked for that.
 *
 * One crew in a process, under a started rig. All but crew_broken() are for the test's own process.
 */
#ifndef PAXSHM_TESTS_STORM_CREW_H
#define PAXSHM_TESTS_STORM_CREW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tests/cluster/rigs/rig.h"
#include "tests/storm/account.h"
#include "tests/storm/draw.h"
#include "tests/storm/history.h"

#define CREW_WORKERS (8 * RIG_HOSTS)

/* Keys are numbered in this order. Each of these guards a resource. */
#define CREW_HOT_KEYS 3
#define CREW_COLD_KEYS 40
#define CREW_KEYS (CREW_HOT_KEYS + CREW_COLD_KEYS)

enum crew_job {
	CREW_HOT,   /* a few keys that all want; sometimes two of them, in order */
	CREW_COLD,  /* many keys, seldom wanted twice at once */
	CREW_PROBE, /* keys that nobody ever used: each grant is a decision of the majority */
	CREW_PERMIT, /* semaphores; sometimes with another limit, shared or exclusively, with their values and conversion */
	CREW_COUNT, /* counters, which it creates when it is told that they are missing */
	CREW_RACE, /* without a pause: the hot keys, and two cold ones of its own. Only the first 20 workers can race */
	CREW_SWEEP, /* all hot and cold keys, one after the other */
};

enum crew_phase {
	CREW_STARTING, /* it has not asked for a lock yet */
	CREW_IDLE,
	CREW_WAITING, /* until its acquire returns, so it may be the holder already */
	CREW_HOLDING,
	CREW_RELEASING,
	CREW_PHASES,
};

struct crew_state {
	enum crew_phase phase;
	uint64_t key; /* of its last turn */
	bool nested;  /* it holds another lock around that turn */
};

/* Room for so many turns; when it is used up, nobody begins another (crew_full()). */
void crew_begin(size_t turns, bool leases, uint64_t seed, struct account user);
/* Workers that are hired from now on pause so many times as long between their turns. */
void crew_slow_down(unsigned times);
/* A new worker; answers its number, from 0. */
unsigned crew_hire(unsigned host, enum crew_job job);
unsigned crew_size(void);
unsigned crew_host(unsigned w);
enum crew_job crew_job(unsigned w);
struct process crew_process(unsigned w); /* pid 0: it was killed, and not started again */

void crew_doom(unsigned w);  /* kill -9 */
void crew_reap(unsigned w);  /* waits for the end of a doomed worker, and records it in its turns */
void crew_kill(unsigned w);  /* both */
void crew_start(unsigned w); /* again */
bool crew_pause(unsigned w); /* SIGSTOP; false: it is stopped already */
void crew_resume(unsigned w);
bool crew_is_paused(unsigned w);
/* What it does, as far as it knows. That stays true while it is stopped, and after its death until crew_start(). */
struct crew_state crew_state(unsigned w);
bool crew_inside(unsigned w); /* its phase is CREW_HOLDING */
/* Who owns a lock on this host goes on owning it, and asks all the time whether it does, until that is over or it is
 * lost. Not probes, and racers only hot keys. */
void crew_cling(unsigned host, bool on);
unsigned crew_clinging(unsigned host); /* how many own something now */
/* To be said before the memory of a host is given up: sessions of it will be over. */
void crew_life_ends(unsigned host);
/* Must follow when its agent accepts no more sessions. Those that were opened in between will be over, too. */
void crew_life_has_ended(unsigned host);

void crew_mark(void);
bool crew_did(unsigned w, uint64_t more); /* it is paused, or had so many grants since crew_mark() */
bool crew_each_did(uint64_t more);
bool crew_others_did(unsigned host, uint64_t more); /* those of all other hosts */
bool crew_probes_did(uint64_t more); /* every probe, so every host: there is a majority and all are part of it */
bool crew_full(void);
const char *crew_broken(void); /* in words, or NULL */
/* Asserts that no rule is broken. The failure lists the last turns on the key. */
void crew_expect_whole(void);
/* Prints how far everybody is, and what he does. */
void crew_explain(void);
/* Lets all finish what they do, and end; asserts that they do so cleanly. */
void crew_end(void);
/* After crew_end(): forgets the workers and their turns. The resources and their counts stay, for the next workers. */
void crew_renew(void);
size_t crew_turns(void); /* begun since then */

/* The turns so far, in the order in which they were begun, fit to be judged once all have ended. */
struct history_turn *crew_history(size_t *ret_n);
struct draw *crew_draws(size_t *ret_n);
bool crew_is_probe(uint64_t key);
/* How often a worker of this host (0: of all) was told that a lock is suspended; and how often that it is its own
 * again. */
uint64_t crew_suspensions(unsigned host);
uint64_t crew_resumptions(void);
/* Of a key below CREW_KEYS: holders that were told PAXSHM_OWNER_DIED, and killed workers that may have held it. */
uint64_t crew_deaths_told(unsigned key);
uint64_t crew_deaths(unsigned key);

/* For delays that are too short for a sleep. */
void crew_spin_ns(uint64_t ns);

#endif
