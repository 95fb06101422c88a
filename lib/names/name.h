/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name: what the files about names share. A name is acquired as a lock is, by a handle whose requests carry
 * REQUEST_NAME (lock.c). What is published beside it is read from shared memory (name_find.c).
 *
 * Included by: lib/name*.c, events.c, resolve.c, waiters.c.
 */
#ifndef PAXSHM_LIB_NAMES_NAME_H
#define PAXSHM_LIB_NAMES_NAME_H

#include "lib/session/session.h"
#include "shm/table/table_names.h"

/* Validates an address, which may be NULL. Returns 0, -ENAMETOOLONG, or -EINVAL for a control character, which would
 * reach other users' terminals. */
int name_address_check(const char *address, size_t *ret_len);

/* Returns the start time of a process of this host in clock ticks since boot, or 0 if it has ended. A process counts as
 * running while any of its threads runs. */
uint64_t name_process_start(uint32_t pid);
/* Returns whether the process with this pid and start time still runs. */
bool name_process_lives(uint32_t pid, uint64_t start);

/* Enters this process into a report as the one behind the name. */
void name_report_self(const struct paxshm_session *s, struct name_report *report);
/* The same of a process of the caller's PID namespace. 0, or as adopt_identify(). */
int name_report_process(struct paxshm_session *s, uint32_t pid, struct name_report *report);

/* Publishes `report` about a name, and waits until it is published. `address` must have passed name_address_check(). */
int name_publish(struct paxshm_session *s, const void *key, size_t len, struct name_report *report, const char *address,
		 struct wait_limit wait_limit, uint64_t *ret_token);

#endif
