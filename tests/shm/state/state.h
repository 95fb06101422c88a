/* SPDX-License-Identifier: Apache-2.0 */
/*
 * state: the fixture of the suites of shm/state: tables with an undo log, and functions that change them. Each function
 * commits one transaction.
 */
#ifndef PAXSHM_TESTS_SHM_STATE_STATE_H
#define PAXSHM_TESTS_SHM_STATE_STATE_H

#include "shm/state/apply.h"
#include "shm/state/host_table.h"
#include "shm/snapshot/snapshot.h"

struct state {
	struct tables *tables;
	struct undo undo;
	uint64_t slot;  /* the log slot of the last command */
	uint64_t words; /* the most words of the undo log that one transaction took */
};

void state_init(struct state *s, uint32_t rows, uint32_t cells, uint32_t waits);
void state_release(struct state *s);
void state_commit(struct state *s);

/* state_key(i) returns the i-th test key. The keys differ in their length, and in the cells that they need. */
struct state_key {
	uint8_t len;
	uint8_t bytes[KEY_MAX];
};

struct state_key state_key(unsigned i);
/* Returns the i-th test key that needs `cells` cells, the blocks in which a table stores long keys. */
struct state_key state_key_cells(unsigned i, unsigned cells);

/* Registers a new incarnation of the host as the successor of its previous one, and returns it. */
uint64_t state_up(struct state *s, uint16_t host);

/* Applies the command by which the current leader declares the host's incarnation down. */
void state_down(struct state *s, uint16_t host);

/* Applies the command by which a new leader announces its ballot. */
void state_leads(struct state *s, uint64_t ballot);

/* Returns the host's next command. The caller fills in the other fields. */
struct command state_command(const struct state *s, uint8_t kind, uint16_t host);
struct command state_command_on(const struct state *s, uint8_t kind, uint16_t host, struct state_key key);

/* Returns a random command. Most take effect; some are repeated, late, or name something that does not exist. */
struct command state_random(const struct state *s, uint64_t *random, unsigned hosts, unsigned keys);

/* Like state_random(), but most ACQUIRE commands ask for a permit, and most of those agree on the key's limit. */
struct command state_random_permit(const struct state *s, uint64_t *random, unsigned hosts, unsigned keys);

/* Like state_random(), for the commands of the name table. */
struct command state_random_name(const struct state *s, uint64_t *random, unsigned hosts, unsigned keys);

/* Applies the command at the next slot. */
struct effects state_apply(struct state *s, const struct command *c);

/* Returns the current value of a lock, or zeros if it has no row. */
struct lock_value state_value(const struct state *s, struct state_key key);

/* Return the row of a name (0: none), and its current value. */
uint32_t state_name_row(const struct state *s, struct state_key key);
struct lock_value state_name_value(const struct state *s, struct state_key key);

void state_check(const struct state *s);

/* Copies the replicated part of a's tables to b, through a snapshot. */
void state_copy(struct state *b, const struct state *a);

#endif
