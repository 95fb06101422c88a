/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/file_lock/path_facts.h"

#include <string.h>

#include "lib/base/base.h"
#include "shm/atom.h"

#define PATHS 16384u

/* Each entry is atomic, and holds the hash of a path and a period for which its fact is true. */
static uint64_t entries[PATHS][PATH_HAS_NO_OTHER_LINK + 1];

static uint64_t hash_of(const char *path, uint64_t period)
{
	return hash_bytes(hash_mix(period), path, strlen(path));
}

void path_facts_add(enum path_fact fact, const char *path, uint64_t period)
{
	uint64_t hash = hash_of(path, period);

	atom_store_relaxed(&entries[hash % PATHS][fact], hash);
}

bool path_facts_have(enum path_fact fact, const char *path, uint64_t period)
{
	uint64_t hash = hash_of(path, period);

	return atom_load_relaxed(&entries[hash % PATHS][fact]) == hash;
}
