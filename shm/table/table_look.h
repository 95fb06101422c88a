/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_look: when a look at the tables counts. For the readers' side alone: table_read.c and table_names.c.
 */
#ifndef PAXSHM_SHM_TABLE_TABLE_LOOK_H
#define PAXSHM_SHM_TABLE_TABLE_LOOK_H

#include "shm/table/table_rows.h"

#include <errno.h>

/* Looks a reader takes before it answers -EAGAIN: some ten microseconds of bad luck. */
#define READ_TRIES 256u

/* Whether looks may be taken now: 0, or -EAGAIN or -ENETUNREACH; and the state to compare afterwards. */
static inline int look_begins(const struct tables *t, uint64_t *ret_state)
{
	*ret_state = tables_state(t);
	if (!(*ret_state >> 32))
		return -ENETUNREACH;
	return *ret_state & 1 ? -EAGAIN : 0;
}

/* Whether nobody put things right or installed a copy meanwhile. */
static inline bool look_holds(const struct tables *t, uint64_t state)
{
	return tables_state(t) == state;
}

#endif
