/* SPDX-License-Identifier: Apache-2.0 */
/*
 * history: checks the recorded acquires of exclusive locks. No key may have had two holders, and one order of holders
 * must explain everything that the programs saw. The check takes one sort by key and token, and two scans.
 *
 * A turn is one acquire and its release. All times are CLOCK_MONOTONIC of one machine. They are read before a call and
 * after its return, so the call took effect between them. The checker uses only two facts of a granted turn t:
 *
 *   token   t got its token between t.called and t.returned.
 *   held    t was certainly the holder from its grant until held_until(t), the earliest time at which it can have
 *           ended. After a successful release, that is the call of the release. Otherwise:
 *           - Without leases, only a release or death frees a lock. So it is the call of the failed release, or the
 *             moment before the kill. For a lost lock, it is the call of the last successful check.
 *           - With leases, the turn also ends with its host's lease, or when the holder learned of the loss. A lease
 *             never shrinks, so the latest deadline that the holder saw counts, or a later successful check.
 *
 * These rules must hold for any two granted turns a and b of one key:
 *
 *   once        Their tokens differ.
 *   rising      If a returned before b was called, a has the smaller token.
 *   one owner   If a has the smaller token, b did not return while a was certainly the holder. Tokens rise in the
 *               order of grants, so b would have been a second holder. The verdict distinguishes whether b, too,
 *               was certainly the holder at that time.
 *
 * Refused turns, and those of a program that was killed inside acquire, take part in no rule. Each rule compares two
 * turns that are known to be granted. So a missing turn or a shorter known interval can hide a violation, but never
 * causes a false alarm. The effect of an unknown turn on others still shows in their tokens and times.
 *
 * If no rule is broken, the order of the tokens explains everything: each holder's certain interval ends before the
 * next acquire returns, and no turn precedes one that had returned before it was called.
 *
 * Fairness and the reasons for refusals are not checked, and overlap.h checks shared turns. The checker is a pure
 * function of the caller's array.
 */
#ifndef PAXSHM_TESTS_STORM_HISTORY_H
#define PAXSHM_TESTS_STORM_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum history_outcome { /* the result of the acquire */
		       HISTORY_UNKNOWN = 0,
		       HISTORY_GRANTED,
		       HISTORY_REFUSED, /* for example: busy, timed out, or no quorum */
};

enum history_end { /* how a granted lock was given up */
		   HISTORY_NOT_SAID = 0,
		   HISTORY_RELEASED, /* the release returned 0 */
		   HISTORY_LOST,     /* a check or the release returned -ESTALE */
};

#define HISTORY_NO_VALUE 0

/* A turn: one acquire and its release. A time of 0 means that the event never happened. */
struct history_turn {
	uint64_t key;
	uint64_t token;       /* is set if the lock was granted */
	uint64_t called_ns;   /* when acquire was called */
	uint64_t returned_ns; /* when it returned; 0 if the program was killed in it */
	uint64_t proved_ns;   /* when the last successful paxshm_lock_check() began */
	uint64_t release_ns;  /* when release was called */
	uint64_t released_ns; /* when release returned */
	/* The latest end of the host's lease that the holder saw while it held the lock; 0 without leases. */
	uint64_t lease_ns;
	uint64_t lost_ns;   /* when the first check that reported the loss was called */
	uint64_t killed_ns; /* just before the program was killed */
	/* Only the checker of shared locks and permits (overlap.h) uses the fields from here to `limit`. */
	uint64_t convert_ns; /* when the conversion to shared mode was called */
	uint64_t value;      /* if has_read: the lock's value (its writer's token), or HISTORY_NO_VALUE */
	bool has_read;
	bool has_written; /* the holder wrote its token as the value, and the call returned 0 */
	bool shared;      /* the acquire asked for a permit or for the shared mode */
	uint16_t limit;   /* the limit of the semaphore, or 0 for a lock */
	uint32_t process;
	uint16_t host;
	uint8_t outcome; /* enum history_outcome */
	uint8_t end;     /* enum history_end */
};

enum history_fault {
	HISTORY_NONSENSE = 0, /* a record's own times contradict each other: a bug in the test */
	HISTORY_TOKEN_TWICE,
	HISTORY_TOKEN_FELL,
	HISTORY_TWO_OWNERS,
	/* A lock was granted while another program certainly held it, but nothing proves that both held it at once. */
	HISTORY_TOO_SOON,
	HISTORY_FAULTS,
};

struct history_verdict {
	size_t turns, granted, refused, unknown, released, lost;
	size_t killed, killed_owners; /* programs killed between acquire and release; those that held the lock */
	size_t operations;            /* counts the calls that returned */
	bool sound;
	size_t faults[HISTORY_FAULTS]; /* counts the violations of each kind, at most one per acquire */
	/* The two acquires in the earliest violation of each kind: `first` held the key, and `second` intruded. For
	 * HISTORY_NONSENSE both are the same. */
	const struct history_turn *first[HISTORY_FAULTS], *second[HISTORY_FAULTS];
};

/* Checks the recorded acquires, and sorts them in place. With `leases`, a living holder can lose its lock. */
struct history_verdict history_judge(struct history_turn *turns, size_t n, bool leases);

/* Returns the time until which t's program certainly held the lock, or 0 if nothing proves that it did. */
uint64_t history_held_until(const struct history_turn *t, bool leases);

const char *history_fault_name(enum history_fault fault);
/* Formats one acquire and release with its times, in microseconds after `zero`. Returns as snprintf(3) does. */
int history_describe_turn(const struct history_turn *t, uint64_t zero, char *text, size_t cap);
/* Describes the earliest violation of this kind, with both acquires and their times. Returns as snprintf(3) does. */
int history_describe(const struct history_verdict *v, enum history_fault fault, char *text, size_t cap);

#endif
