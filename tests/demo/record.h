/* SPDX-License-Identifier: Apache-2.0 */
/*
 * record: the mapped file through which the demo's programs and its driver (main.c) communicate. Only the lock's holder
 * writes it, except for the fields marked "driver". The fields are deliberately not atomic, because concurrent holders
 * are what the demo looks for.
 */
#ifndef PAXSHM_TESTS_DEMO_RECORD_H
#define PAXSHM_TESTS_DEMO_RECORD_H

#include <stdint.h>

#define PROGRAMS 8
#define TURNS_MAX 4000000u
#define KEY_DIRECTORY "/scratch/projects/climate/ensemble-0041/member-017/output/" /* a key need not name a file */
#define LOCK_KEY KEY_DIRECTORY "counter.txt"

struct turn {
	uint64_t granted_ns;
	uint32_t passed_ns; /* the time from the previous holder's release to this grant; 0: not known */
	uint8_t program, host, last_host, owner_died;
};

struct record {
	uint32_t stop;   /* driver: the programs must exit after this turn */
	uint32_t die;    /* driver: 1 + index of the program that must await SIGKILL under the lock */
	uint32_t dying;  /* that program now holds the lock and waits */
	uint32_t inside; /* 1 + index of the program in the critical section; 0: none */
	uint64_t last_token, first_token;
	uint64_t released_ns;
	uint32_t last_host;
	/* Violations, which must stay 0. */
	uint32_t overlaps;  /* two programs were in the critical section at once */
	uint32_t backwards; /* a token did not rise */
	uint32_t turns;
	uint32_t own_turns[PROGRAMS]; /* each program's count, written by it alone */
	struct turn turn[TURNS_MAX];
};

uint64_t now_ns(void);

/* Runs one program, which takes turns until `stop` is set. Returns 0, or 1 if a call has failed. */
int program_main(unsigned program, unsigned host, const char *socket, const char *counter, struct record *record);

#endif
