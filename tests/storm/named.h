/* SPDX-License-Identifier: Apache-2.0 */
/*
 * named: programs that run under a few names, and callers that use those names. On every host, `paxctl run --restart`
 * stands by for two names. A third name starts on demand, by paxshm_ensure(); permanent.h uses the other names. Callers
 * on all hosts look names up, wait for newer programs, start programs on demand, and send messages.
 *
 * The checks use one rising number for each name, `since`: every program with a smaller token must have ended.
 *
 *   one program   A running program keeps raising `since` to its token, and never finds a greater one. So its last
 *                 write precedes the first write of its successor, and any lookup that finds the successor.
 *   rising        A new program has a greater token than all earlier ones.
 *   lookups       A lookup finds no token below the `since` from before the call. If it finds no program, all
 *                 programs that had begun before the call have ended.
 *   messages      Each sender numbers its messages to a name, and they arrive in that order, whichever program runs.
 *                 Only a message whose delivery was reported as uncertain may come late. None arrives twice.
 *
 * fault_named.c kills these programs and their guards. The rig must be running. The test's own process calls only
 * named_begin() and the functions that follow it here.
 */
#ifndef PAXSHM_TESTS_STORM_NAMED_H
#define PAXSHM_TESTS_STORM_NAMED_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "tests/cluster/rigs/rig.h"
#include "tests/storm/account.h"

enum {
	NAMED_RESTARTED = 2, /* the number of names that `paxctl run --restart` keeps running */
	NAMED_ENSURED = NAMED_RESTARTED,
	NAMED_PERMANENT, /* the index of the first permanent name */
	NAMES = NAMED_PERMANENT + 3
};

struct named_message {
	uint32_t name, sender;
	uint64_t number;
};

#define NAMED_UNCERTAIN 1024 /* slots for messages of uncertain delivery; more than one fault can cause */

struct named_record {
	uint64_t since;
	uint64_t begun;                   /* the token of the last program that began */
	uint64_t heard[RIG_HOSTS + 1];    /* the last message number from each sender */
	struct process program, guard;    /* the processes of the last program that began */
	uint32_t host;                    /* the host of that program */
	uint64_t starts, moves, messages; /* moves: starts on another host than the last one */
	/* The next three fields are for the names of permanent.h, whose start requests are numbered from 1. */
	uint64_t request;    /* the request of the last program that began */
	uint32_t first_host; /* where the first program of that request began */
	uint64_t stopped;    /* no program of this request or an earlier one may run */
	/* For each sender, the numbers of the messages that have not arrived and whose delivery is uncertain. */
	uint64_t uncertain[RIG_HOSTS + 1][NAMED_UNCERTAIN];
} __attribute__((aligned(64)));

/* The test, the callers and the named programs share this through a mapped file. */
struct named_memory {
	uint32_t stop, broken;
	uint32_t n_names;  /* the number of names in use */
	uint32_t slowness; /* multiplies the pauses of programs and callers */
	char words[256];
	char socket[RIG_HOSTS + 1][96];
	struct named_record name[NAMES];
	uint64_t turns[RIG_HOSTS + 1]; /* counts the answered calls of each host's caller */
	uint64_t found, nobody, newer, ensured, sent;
};

void named_key(unsigned name, char key[PAXSHM_KEY_MAX + 1]);
/* Records a violation of the rules above, unless an earlier one is recorded. */
void named_fail(struct named_memory *m, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Runs a caller: a process that keeps looking names up, ensuring them and sending messages to them. */
_Noreturn void named_call(struct named_memory *m, const char *file, unsigned host, uint64_t seed);

/* The checker (named_judge.c). A named program reports its start, its writes and the messages that it receives. A
 * caller saves the name's state here with named_look() before each call, and reports the result afterwards. */
struct named_before {
	uint64_t begun, since;
};
void named_begins(struct named_memory *m, unsigned name, uint64_t token);
void named_writes(struct named_memory *m, unsigned name, uint64_t token);
void named_runs_for(struct named_memory *m, unsigned name, uint64_t request);
void named_stopped(struct named_memory *m, unsigned name, uint64_t request);
void named_hears(struct named_memory *m, unsigned name, uint64_t token, const struct paxshm_message *message);
void named_sends(struct named_memory *m, const struct named_message *message);
void named_sent(struct named_memory *m, const struct named_message *message, int result);
struct named_before named_look(const struct named_memory *m, unsigned name);
void named_found(struct named_memory *m, unsigned name, struct named_before before, uint64_t token, const char *what);
void named_found_nobody(struct named_memory *m, unsigned name, struct named_before before);

struct named_setup {
	struct account user; /* the account that runs all programs */
	struct named_memory *memory;
	char file[PATH_MAX], log[PATH_MAX], paxctl[PATH_MAX], program[PATH_MAX];
};

void named_begin(uint64_t seed, struct account user, bool with_permanent, unsigned slowness);
const struct named_setup *named_setup(void);
const char *named_violation(void); /* describes the first violation, or returns NULL */
/* Restarts each `paxctl run` that has exited, as an init system would. */
void named_restart_exited(void);
/* Kills a name's program (`how` 0), its guard and the guard's parent (1), or only its guard (2). Returns false if no
 * program runs. */
bool named_kill(unsigned name, unsigned how, struct process *ret_program);
void named_mark(void);
/* Returns whether each host's caller has completed `more` calls since named_mark(). */
bool named_each_did(uint64_t more);
void named_explain(void);
/* Ends all callers and programs, asserts that none is left, and prints the counts. */
void named_end(void);
/* Fails as inconclusive if names did not move between hosts, or some kind of call never succeeded. */
void named_expect_effect(void);

#endif
