/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_map: maps 64-bit hashes to numbers other than 0. A zeroed map is empty. It takes 16 to 32 bytes for each entry.
 *
 * Used by: each_list.c and each_survey.c.
 */
#ifndef PAXSHM_LIB_EACH_EACH_MAP_H
#define PAXSHM_LIB_EACH_EACH_MAP_H

#include <stddef.h>
#include <stdint.h>

struct each_map {
	uint64_t *hashes;
	uint32_t *numbers; /* 0 marks a free slot */
	size_t n_slots;    /* 0 or a power of two */
	size_t n_entries;
};

/* Returns 0 if the map lacks the hash. */
uint32_t each_map_get(const struct each_map *map, uint64_t hash);
/* Adds or replaces an entry. Returns 0 or -ENOMEM. */
int each_map_set(struct each_map *map, uint64_t hash, uint32_t number);
/* Makes room for so many entries in all. Returns 0 or -ENOMEM. */
int each_map_reserve(struct each_map *map, size_t n_entries);
void each_map_release(struct each_map *map);

#endif
