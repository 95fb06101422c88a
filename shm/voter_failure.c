/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/voter_failure.h"

#include <string.h>

#include "shm/gate/arena.h"
#include "shm/segment.h"

/* Returns NULL if the arena is not that of a pool. */
static struct voter_failure *find(const struct segment *arena, const struct tables *t)
{
	uint64_t at = arena_size(t->n_gates, t->n_records);

	return arena->size < at + sizeof(struct voter_failure) ? NULL : (void *)((char *)arena->at + at);
}

void voter_failure_write(const struct segment *arena, const struct tables *t, const char *reason)
{
	struct voter_failure *f = find(arena, t);
	char shown[VOTER_FAILURE_BYTES];

	voter_failure_read(arena, t, shown);
	if (!f || strcmp(shown, reason) == 0)
		return;
	atom_change_begin(&f->changing);
	for (size_t i = 0, len = strlen(reason); i <= len && i < VOTER_FAILURE_BYTES; i++)
		atom_store_relaxed(&f->text[i], reason[i]);
	atom_change_end(&f->changing);
}

/* A mixture of two texts is never returned, because it could lack the advice for which a holder keeps waiting. */
bool voter_failure_read(const struct segment *arena, const struct tables *t, char ret[VOTER_FAILURE_BYTES])
{
	const struct voter_failure *f = find(arena, t);
	uint64_t before = f ? atom_load_acquire(&f->changing) : 1; /* pairs with atom_change_end() */
	size_t len = 0;

	while (before % 2 == 0 && len < VOTER_FAILURE_BYTES - 1 && (ret[len] = atom_load_relaxed(&f->text[len])))
		len++;
	atom_fence_acquire(); /* pairs with atom_change_begin() */
	ret[len && atom_load_relaxed(&f->changing) == before ? len : 0] = '\0';
	return *ret;
}
