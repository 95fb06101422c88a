/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name: what the files about names share. A name is acquired as a lock is, by a handle whose requests carry
 * REQUEST_NAME (lock.c). What is published beside it is read from shared memory (name_find.c).
 *
 * Included by: lib/name*.c, events.c, resolve.c, waiters.c.
 */
#ifndef PAXSHM_LIB_NAMES_NAME_H
#define PAXSHM_LIB_NAMES_NAME_H

#include "shm/table/table_names.h"
#include "lib/core/session.h"

/* Every call about names begins so. 0; as session_check() or key_check(); -ENOSYS: the agent has no names, and would
 * end a session that asks for one. */
static inline int name_check(const struct paxshm_session *s, const void *key, size_t len)
{
	int rc = session_check(s);

	if (rc == 0)
		rc = key_check(key, len);
	return rc == 0 && !tables_names(s->tables) ? -ENOSYS : rc;
}

/* 0; -EINVAL: a control character, which would reach the terminals of others; -ENAMETOOLONG. NULL is no address. */
int name_address_check(const char *address, size_t *ret_len);

/* When a process of this host began, clock ticks since boot; 0: it has ended. A process whose first thread alone has
 * ended lives on. */
uint64_t name_process_start(uint32_t pid);
/* Whether the process that began then still runs. */
bool name_process_lives(uint32_t pid, uint64_t start);

/* Says in a report that this process is behind the name. */
void name_report_self(const struct paxshm_session *s, struct name_report *report);
/* The same of a process of the caller's PID namespace. 0, or as adopt_identify(). */
int name_report_process(struct paxshm_session *s, uint32_t pid, struct name_report *report);

/* Publishes `report` about a name and waits until it is. `address` as name_address_check() has passed it. */
int name_publish(struct paxshm_session *s, const void *key, size_t len, struct name_report *report, const char *address,
		 struct wait_limit wait_limit, uint64_t *ret_token);

#endif
