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

#define SWEEP_ROWS 1024u      /* the most entries that one SWEEP examines */
#define SWEEP_FREES 64u       /* the most that it frees, counting each permit; also the limit of EXPIRE_DEATHS */
#define SWEEP_WAITS HOSTS_MAX /* it also stops after it has dropped, or granted the lock to, so many waiters */

/*
 * The most undo words that one command can need. The worst case is a SWEEP that frees SWEEP_FREES entries and, one
 * waiter short of SWEEP_WAITS, reaches a queue in which every host has ended. An entry costs most if its only share
 * ends and it is removed with all its cells, outside its home bucket; for a name, the published data is removed too.
 * Dropping a waiter costs more than granting it the lock, so one command can also grant a shared lock to all waiters.
 */
#define APPLY_UNDO_WORDS ((33 + 16) * SWEEP_FREES + 8 * (SWEEP_WAITS + HOSTS_MAX) + 10)

enum applied {
	APPLIED_DONE, /* took effect: see outcome and grants */
	/*
	 * The command was ignored. Its number was applied before, is ahead, or belongs to an ended incarnation; or it
	 * is a second FOUND; or it is a HOST_UP, HOST_DOWN or SWEEP whose condition does not hold.
	 */
	APPLIED_REPEATED,
	APPLIED_UNFIT, /* FOUND with other capacities than these tables have: this host cannot join */
};

/* Rows and delegations are those of the table that the command is about: of the names if command.names. */
struct effects {
	enum applied applied;
	enum lock_outcome outcome; /* of ACQUIRE, RELEASE, CANCEL, REPORT, STOP, for the command's own host */
	uint32_t row;              /* entry of the command's key afterwards; 0: none */
	/*
	 * The last delegation id before this command. grants[] lists the entries whose lock the command granted; a host
	 * is among the new holders if its lock_table_hold() has a delegation above this id.
	 */
	uint64_t delegations;
	unsigned swept; /* SWEEP: entries that it has changed */
	int result;     /* VALUE, ADD: as in value_table.h */
	int64_t before; /* ADD: the number that it found */
	unsigned n_grants;
	uint32_t grants[SWEEP_FREES];
};

static inline struct hashed_key command_key(const struct command *c)
{
	return (struct hashed_key){ c->key, c->key_len, c->hash ?: key_hash(c->key, c->key_len) };
}

/* Returns the row of the lock or name that a command is about, or 0. `t` is the table of that kind. */
static inline uint32_t command_find_row(const struct tables *t, const struct command *c)
{
	if (command_row(c))
		return lock_table_row_has(t, c->release.row, c->release.delegation) ? c->release.row : 0;
	return c->key_len ? table_find_hashed(t, command_key(c)) : 0;
}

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
