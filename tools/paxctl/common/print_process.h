/* SPDX-License-Identifier: Apache-2.0 */
/*
 * print_process: prints a process as the library names it, since when, and what belongs to it.
 *
 * Used by: the commands that print owners and waiters.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_PRINT_PROCESS_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_PRINT_PROCESS_H

#include <jansson.h>
#include <stdbool.h>

#include "lib/paxshm.h"
#include "tools/paxctl/common/print_job.h"

/* "host", "host_id", "pid", "start_time", "session", "token", "program", "since_ns"; what is not known is null. */
json_t *who_json(const struct paxshm_who *who);

/* A number as a column shows it: "-" stands for 0, not known. The text is one of a few buffers in turn. */
const char *column(unsigned long long n);

#define PROGRAM_TEXT (4 * PAXSHM_PROGRAM_BYTES + 1)
#define AGO_TEXT 32
#define LEASE_TEXT 96

/* Each fills `out` and answers it. */
/* escaped as keys are: a program names itself as it likes */
char *program_text(const struct paxshm_who *who, char out[PROGRAM_TEXT]);
char *ago_text(uint64_t since_ns, uint64_t now_ns, char out[AGO_TEXT]); /* "3.2 s", "4 min 10 s", …; "": not known */
char *lease_text(const struct paxshm_status *status, char out[LEASE_TEXT]); /* how much is left of it */

const char *mode_name(uint32_t mode);

/* The host of this name, or of this id in digits. False: there is none. */
bool find_host(paxshm_session *s, const char *name, struct paxshm_host *ret);

/* All who have a lock, or all who wait for it. */
struct people {
	struct person {
		uint32_t mode;  /* 0: has it */
		uint32_t limit; /* of the semaphore whose permit it has or waits for; 0: none */
		struct paxshm_who who;
		struct paxshm_job job;
	} * at; /* for free() */
	size_t n;
};

enum people_who { SHARE_LOCK, WAIT_FOR_LOCK, WAIT_FOR_NAME };

#define PERMIT_TEXT 24
/* The number of a holder's permit; -1: it has none, or the number is not known. */
int person_permit(const struct person *person);
char *permit_text(const struct person *person, char out[PERMIT_TEXT]); /* "permit 2", or "permit" */
json_t *limit_json(uint32_t limit);                                    /* null for 0 */

/* 0, or -errno as paxshm_waiters(), and then *ret is unchanged. */
int people_find(paxshm_session *s, const void *key, size_t len, enum people_who who, struct people *ret);

/* The same for the holders of a lock in the shared mode, which may be a semaphore. */
int people_find_sharers(paxshm_session *s, const struct paxshm_lock_info *lock, struct people *ret);

/* A list with who_json() and the job of each; the "mode" and "limit" of a waiter, or the "permit" of a holder. */
json_t *people_json(const struct people *people);

#endif
