/* SPDX-License-Identifier: Apache-2.0 */
/*
 * apply: applies one agreed command to the tables, and says what follows from it. Every host applies the same commands
 * in the same order, and so has the same tables at the same index. Capacities are agreed too: no configuration is read.
 *
 * Pure and deterministic.
 */
#ifndef PAXSHM_SHM_STATE_APPLY_H
#define PAXSHM_SHM_STATE_APPLY_H

#include <errno.h>

#include "shm/state/command.h"
#include "shm/state/name_table.h"

#define SWEEP_ROWS 1024u      /* entries that one SWEEP looks at, */
#define SWEEP_FREES 64u       /* and frees, at most; each permit counts. As many deaths expire at once */
#define SWEEP_WAITS HOSTS_MAX /* it also stops after it has dropped, or granted the lock to, so many waiters */

/* The most undo words that one command can take: a SWEEP that frees SWEEP_FREES entries and, one waiter before
 * SWEEP_WAITS is reached, comes to a queue in which every host has ended. An entry costs most when its only share
 * ends and it is removed with all its cells, the last one outside its bucket; a waiter that is dropped costs more
 * than one that is granted the lock. So all waiters that want to share fit into the one command that makes room. Of a
 * name, what is published ends, too. */
#define APPLY_UNDO_WORDS ((33 + 16) * SWEEP_FREES + 8 * (SWEEP_WAITS + HOSTS_MAX) + 10)

enum applied {
	APPLIED_DONE,     /* took effect: see outcome and grants */
	APPLIED_REPEATED, /* ignored: a number applied before, of an ended incarnation, or ahead; a second FOUND; a HOST_UP,
			    * HOST_DOWN or SWEEP whose condition does not hold (any more) */
	APPLIED_UNFIT, /* FOUND with other capacities than these tables have: this host cannot join */
};

/* Rows and delegations are those of the table that the command is about: of the names if command.names. */
struct effects {
	enum applied applied;
	enum lock_outcome outcome; /* of ACQUIRE, RELEASE, CANCEL, REPORT, STOP, for the command's own host */
	uint32_t row;              /* entry of the command's key afterwards; 0: none */
	/* Entries whose lock this command granted, to one host in EX or to several in PR. A host was granted it if
	 * its lock_table_hold() has a delegation above `delegations`, the last id before this command. */
	uint64_t delegations;
	unsigned swept; /* SWEEP: entries that it has changed */
	int result;     /* VALUE, ADD: as in value_table.h */
	int64_t before; /* ADD: the number that it found */
	unsigned n_grants;
	uint32_t grants[SWEEP_FREES];
};

/* A leader began in this ballot: HOST_DOWN commands of earlier ones have no effect from now on. */
void apply_leads(struct tables *t, struct undo *u, uint64_t ballot);

/* Whether a lock or a value found no room. */
static inline bool effects_lack_room(const struct effects *e)
{
	return e->outcome == LOCK_FULL || e->result == -ENOSPC;
}

/* Applies the command that stands at `slot`. The caller counts agreed.applied and applied_part. */
void apply_command(struct tables *t, struct undo *u, const struct command *c, uint64_t slot, struct effects *ret);

#endif
