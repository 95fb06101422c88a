/* SPDX-License-Identifier: Apache-2.0 */
/* at_once: makes, verifies and installs a snapshot in one call each, where the agent takes bounded steps. */
#ifndef PAXSHM_TESTS_SHM_SNAPSHOT_AT_ONCE_H
#define PAXSHM_TESTS_SHM_SNAPSHOT_AT_ONCE_H

#include "shm/snapshot/snapshot.h"

static inline uint64_t snapshot_size(const struct tables *t)
{
	return snapshot_extent_now(t).len;
}

static inline uint64_t snapshot_room(const struct tables *t)
{
	struct snapshot_extent e = snapshot_extent_now(t);

	return snapshot_extent_room(&e);
}

/* Writes a snapshot of the tables to `memory`, and returns its length. */
static inline uint64_t snapshot_write(const struct tables *t, void *memory, uint64_t cap)
{
	struct snapshot_copy c;

	snapshot_copy_begin(&c, t, memory, cap);
	while (snapshot_copy_more(&c, c.extent.len) < c.extent.len)
		;
	return c.extent.len;
}

/* Verifies a snapshot. Returns NULL if it is valid, or a description of the fault. */
static inline const char *snapshot_verify(const struct tables *t, const void *bytes, uint64_t len)
{
	struct snapshot_check c;

	snapshot_check_begin(&c, t, bytes, len);
	while (!snapshot_check_more(&c, UINT32_MAX))
		;
	return c.wrong;
}

static inline void snapshot_install(struct tables *t, const void *bytes, uint64_t len)
{
	struct snapshot_install i;

	snapshot_install_begin(&i, t, bytes, len);
	while (!snapshot_install_more(&i, UINT32_MAX))
		;
}

static inline void table_rebuild(struct tables *t)
{
	for (uint32_t b = 0; b < t->n_buckets; b++)
		table_rebuild_bucket(t, b);
	for (uint32_t i = 1; i <= t->agreed.rows_high; i++)
		table_rebuild_row(t, i);
	table_rebuilt(t);
}

#endif
