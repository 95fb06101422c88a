/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_table: the names of the cluster. A name is a lock of a table of its own (lock_table.h works on it), always in
 * EX. Beside each row stands what is published of the name: which process it is, in what state, and its address.
 * Readers have table_names.h.
 *
 * Invariants:
 *   - what is published counts only while the name is delegated as it was then (name_row.delegation);
 *   - it changes in one instant for readers: state, process and address together;
 *   - tokens of a name rise: each start has one from its delegation's range, and none is given again, whatever the
 *     host says of how many it used;
 *   - a request to stop (NAME_STOPPING) stays until the delegation ends, and nothing is published after it;
 *   - address and process end with the delegation. The count of failures and the last reason stay for the next holder,
 *     as long as the row is in use;
 *   - a stop for all leaves the reason -ESHUTDOWN, until the next holder publishes. The row of the free name stays for
 *     that, and expires, as one that remembers a death.
 *
 * The names' table has host rows of its own, for what is still to be swept there; they follow those of the lock table,
 * which count the commands of both. Their `last_number` says when a stop last met the host: name_table_stop_met().
 *
 * Pure and deterministic.
 */
#ifndef PAXSHM_SHM_STATE_NAME_TABLE_H
#define PAXSHM_SHM_STATE_NAME_TABLE_H

#include "shm/table/table_names.h"
#include "shm/state/lock_table.h"

enum lock_outcome name_table_acquire(struct names *n, struct undo *u, const struct lock_request *q, const void *key,
				     uint32_t len, uint32_t *ret_row);
enum lock_outcome name_table_release(struct names *n, struct undo *u, uint16_t host, const void *key, uint32_t len,
				     const struct lock_release *release, uint32_t *ret_row);
/* As lock_table_invalidate(). */
enum lock_outcome name_table_invalidate(struct names *n, struct undo *u, uint32_t row, uint16_t host);

/*
 * Publishes a report for a name that `host` holds under report->delegation. The report's seq and address fields are
 * ignored. Returns LOCK_PUBLISHED, or changes nothing and returns LOCK_IGNORED (the host does not hold the name, or the
 * token is invalid), LOCK_BUSY (the name is being stopped) or LOCK_FULL (no room for the address).
 */
enum lock_outcome name_table_publish(struct names *n, struct undo *u, uint16_t host, const void *key, uint32_t len,
				     const struct name_row *report, const void *address, uint32_t *ret_row);

/*
 * Publishes a report for a name that was just granted to `host`, with the new delegation and its first token. If the
 * address does not fit, nothing is published.
 */
void name_table_publish_granted(struct names *n, struct undo *u, uint16_t host, const void *key, uint32_t len,
				const struct name_row *report, const void *address);

/*
 * Marks the name as to be stopped, if it is held under `delegation`; 0 matches any holder. With `next` the next waiter
 * takes over; otherwise the stop applies to all waiters too. Returns LOCK_PUBLISHED, or LOCK_IGNORED if no holder
 * matches.
 */
enum lock_outcome name_table_stop(struct names *n, struct undo *u, const void *key, uint32_t len, uint64_t delegation,
				  bool next, uint32_t *ret_row);

/* After a stop for all: empties the queue of this row, and sets its reason. */
void name_table_dismiss(struct names *n, struct undo *u, const struct tables *locks, uint32_t row);

/*
 * Is called before `host` releases the name. If the name is stopped for all, it notes that for name_table_stop_met().
 * Returns true if the row records a stop, and must therefore be kept.
 */
bool name_table_note_release(struct names *n, struct undo *u, const struct tables *locks, uint16_t host,
			     const void *key, uint32_t len);

/*
 * Returns true if, since the host's command `number`, a stop has dismissed the host from a queue, or the host has
 * released a stopped name. A host that catches up by a snapshot needs this, because the name's row does not say whom a
 * stop affected.
 */
static inline bool name_table_stop_met(const struct names *n, uint16_t host, uint64_t number)
{
	return number <= tables_host(&n->table, host)->last_number;
}

/* An incarnation of the host began or ended in the lock table. */
void name_table_host_changed(struct names *n, struct undo *u, const struct tables *locks, uint16_t host);

#endif
