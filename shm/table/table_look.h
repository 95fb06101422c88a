/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_look: when a look at the tables counts. For the readers' side alone: table_read.c and table_names.c.
 */
#ifndef PAXSHM_SHM_TABLE_TABLE_LOOK_H
#define PAXSHM_SHM_TABLE_TABLE_LOOK_H

#include "shm/table/table_rows.h"

#include <errno.h>

/* A reader tries this often, for some ten microseconds, before it returns -EAGAIN. */
#define READ_TRIES 256u

/*
 * Begins a lock-free read, and stores the state for look_holds(). Returns 0, -EAGAIN during a rollback, or -ENETUNREACH
 * while a snapshot is being installed.
 */
static inline int look_begins(const struct tables *t, uint64_t *ret_state)
{
	*ret_state = tables_state(t);
	if (!(*ret_state >> 32))
		return -ENETUNREACH;
	return *ret_state & 1 ? -EAGAIN : 0;
}

/* Returns true if no rollback or installation of a snapshot has happened since look_begins(). */
static inline bool look_holds(const struct tables *t, uint64_t state)
{
	return tables_state(t) == state;
}

#endif
