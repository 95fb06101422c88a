/* SPDX-License-Identifier: Apache-2.0 */
/*
 * print_process: finds the holders and waiters of a lock, and formats processes, times and permits as text or JSON.
 *
 * Used by: the commands that print owners and waiters.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_PRINT_PROCESS_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_PRINT_PROCESS_H

#include <jansson.h>

#include "lib/paxshm.h"
#include "tools/paxctl/common/print_job.h"

/* Returns an object with "host", "host_id", "pid", "start_time", "session", "token", "program" and "since_ns". Unknown
 * values are null. */
json_t *who_json(const struct paxshm_who *who);

/* Formats a number for a table, with "-" for 0, which means unknown. The result is in one of eight static buffers,
 * which are reused in turn. */
const char *column(unsigned long long n);

#define PROGRAM_TEXT (4 * PAXSHM_PROGRAM_BYTES + 1)
#define AGO_TEXT 32
#define LEASE_TEXT 96

/* Each of the next three fills `out` and returns it. */
/* The program's name is escaped like a key, because a program can give itself any name. */
char *program_text(const struct paxshm_who *who, char out[PROGRAM_TEXT]);
char *ago_text(uint64_t since_ns, uint64_t now_ns, char out[AGO_TEXT]); /* "3.2 s", "4 min 10 s", …; "": not known */
char *lease_text(const struct paxshm_status *status, char out[LEASE_TEXT]); /* the time that is left */

/* Says on standard error that the job of `who` does not answer its pool, if that is so, and only once for each job. */
void note_silence(paxshm_session *s, const struct paxshm_who *who);
void note_silent_holders(paxshm_session *s, const char *key); /* the same for each holder of a lock */

const char *mode_name(uint32_t mode);

/* Finds a host by its name or its decimal id. Returns false if there is none. */
bool find_host(paxshm_session *s, const char *name, struct paxshm_host *ret);

/* A list of the holders, or of the waiters, of a lock or a name. */
struct people {
	struct person {
		uint32_t mode;  /* the mode that it waits for; 0: it is a holder */
		uint32_t limit; /* of the semaphore whose permit it has or waits for; 0: none */
		struct paxshm_who who;
		struct paxshm_job job;
	} *at; /* for free() */
	size_t n;
};

enum people_who { SHARE_LOCK, WAIT_FOR_LOCK, WAIT_FOR_NAME };

#define PERMIT_TEXT 24
/* The number of a holder's permit; -1: it has none, or the number is not known. */
int person_permit(const struct person *person);
char *permit_text(const struct person *person, char out[PERMIT_TEXT]); /* "permit 2", or "permit" */
json_t *limit_json(uint32_t limit);                                    /* null for 0 */

/* Lists the processes that `who` selects, with their batch jobs. Returns 0, or -errno as paxshm_waiters(); *ret is then
 * unchanged. */
int people_find(paxshm_session *s, const void *key, size_t len, enum people_who who, struct people *ret);

/* The same for the holders of a lock in the shared mode, which may be a semaphore. */
int people_find_sharers(paxshm_session *s, const struct paxshm_lock_info *lock, struct people *ret);

/* Returns an array with who_json() and the job of each entry. A waiter also gets "mode" and "limit", and the holder of
 * a permit gets "permit". */
json_t *people_json(const struct people *people);

#endif
