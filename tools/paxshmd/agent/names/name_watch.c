/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Programs can wait for a name to change. A program reads the name from shared memory, and sends the version that it
 * saw. It is answered as soon as the name has another version, and then reads again. The agent always compares with the
 * table itself, so it misses no change before the request arrives, during a restart, or within a snapshot.
 */
#include "tools/paxshmd/agent/internal.h"

#include <errno.h>

static uint64_t version(const struct agent *a, uint32_t i)
{
	uint32_t row = host_lock_row(a, &a->state.locks[i]);
	struct lock_value v = row ? table_value(&a->names->table, row) : (struct lock_value){ 0 };

	return row ? name_version(&v, names_published(a->names, row)) : 0;
}

/* Answers the watches that have seen an older version. Returns false if the rest needs another transaction. */
static bool answer_watches(struct agent *a, uint32_t i)
{
	uint64_t now = version(a, i);
	uint32_t next;

	for (uint32_t w = host_lock_of(a, i)->watches; w; w = next) {
		const struct request *r = request_of(a, w);

		next = r->next;
		if (r->state != REQUEST_WATCHING || r->number == now)
			continue;
		if (!requests_transaction_has_room(a))
			return false;
		request_answer(a, w, 0, NULL);
	}
	return true;
}

bool name_tell(struct agent *a, uint32_t i)
{
	struct host_lock *l = host_lock_of(a, i);

	if (l->stopped) {
		if (!requests_refuse(a, i, 0, -ESHUTDOWN, NULL))
			return false;
		CHANGE(l->stopped, 0);
	}
	return !l->watches || answer_watches(a, i);
}
