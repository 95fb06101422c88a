/* SPDX-License-Identifier: Apache-2.0 */
/*
 * named: programs under a few common names, and who looks for them. On every host `paxctl run --restart` stands by for
 * two names, and a third runs when somebody ensures it. The others are those of permanent.h. Callers on all hosts look
 * names up, wait for newer programs, ensure, and send messages.
 *
 * All judge by one word a name, `since`: every program with a smaller token is over. It never falls.
 *
 *   one program  who lives writes its token there all the time, and finds no greater one: the last write of an old program comes
 *                before the first of the next, and before any lookup that finds the next.
 *   rising       who begins has a greater token than all who began before.
 *   lookups      what is found has no smaller token than stood there before the call. When nobody is found, whoever had begun before the
 *                call is over.
 *   messages     a sender numbers what it sends to a name; the numbers that arrive there rise, whoever runs. Only a
 *                message whose delivery was reported as uncertain may come late, and no message comes twice.
 *
 * The kill of a program, or of who minds it, is a kind of fault: fault_named.
 *
 * One set in a process, under a started rig. What the test's own process calls begins with named_begin().
 */
#ifndef PAXSHM_TESTS_STORM_NAMED_H
#define PAXSHM_TESTS_STORM_NAMED_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "tests/cluster/rigs/rig.h"
#include "tests/storm/account.h"

enum {
	NAMED_MINDED = 2, /* by those who stand by */
	NAMED_ENSURED = NAMED_MINDED,
	NAMED_PERMANENT, /* the first of them */
	NAMES = NAMED_PERMANENT + 3
};

struct named_message {
	uint32_t name, sender;
	uint64_t number;
};

#define NAMED_UNCERTAIN 1024 /* more messages than a caller sends to one name during a fault */

struct named_record {
	uint64_t since;
	uint64_t begun;                   /* the token of the last program that began */
	uint64_t heard[RIG_HOSTS + 1];    /* from each sender the last number */
	struct process program, guard;    /* of the last one */
	uint32_t host;                    /* where it runs */
	uint64_t starts, moves, messages; /* moves: starts on another host than the last one */
	/* Of a permanent name, whose requests are numbered from 1. */
	uint64_t request;    /* of the last program that began */
	uint32_t first_host; /* where the first program of that request began */
	uint64_t stopped;    /* no program of this request or an earlier one may run */
	/* Of each sender, the numbers that have not arrived, and of which it does not know the fate. */
	uint64_t uncertain[RIG_HOSTS + 1][NAMED_UNCERTAIN];
} __attribute__((aligned(64)));

/* A file, which the programs map too. */
struct named_memory {
	uint32_t stop, broken;
	uint32_t n_names;  /* in use */
	uint32_t slowness; /* programs and callers pause so many times as long */
	char words[256];
	char socket[RIG_HOSTS + 1][96];
	struct named_record name[NAMES];
	uint64_t turns[RIG_HOSTS + 1]; /* of each caller */
	uint64_t found, nobody, newer, ensured, sent;
};

void named_key(unsigned name, char key[PAXSHM_KEY_MAX + 1]);
/* Keeps the words of the first who says something. */
void named_break(struct named_memory *m, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* A caller's whole life. */
_Noreturn void named_call(struct named_memory *m, const char *file, unsigned host, uint64_t seed);

/* The judge. A program says that it begins, that it writes, and what it hears. A caller looks before it calls, and says
 * what came of that. */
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
	struct account user; /* of all programs */
	struct named_memory *memory;
	char file[PATH_MAX], log[PATH_MAX], paxctl[PATH_MAX], program[PATH_MAX];
};

void named_begin(uint64_t seed, struct account user, bool with_permanent, unsigned slowness);
const struct named_setup *named_setup(void);
const char *named_broken(void); /* in words, or NULL */
/* As an init system: whoever stood by and has ended is started again. */
void named_tend(void);
/* Ends a program that runs under a name: kills it, its guard, or all who mind it, as `how` says (0 to 2). False: none
 * runs. */
bool named_kill(unsigned name, unsigned how, struct process *ret_program);
void named_mark(void);
/* Since then every caller has had so many answers. */
bool named_each_did(uint64_t more);
void named_explain(void);
/* All end; asserts that they do, and that nobody is left. Prints what was counted. */
void named_end(void);
/* Fails when names did not move, or nobody looked for them. */
void named_expect_effect(void);

#endif
