/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/each/each_map.h"

#include <errno.h>
#include <stdlib.h>

#define FIRST_SLOTS 64u

/* Returns the slot that has the hash, or else the free one that would get it. */
static size_t find_slot(const struct each_map *map, uint64_t hash)
{
	size_t mask = map->n_slots - 1, slot = hash & mask;

	while (map->numbers[slot] && map->hashes[slot] != hash)
		slot = (slot + 1) & mask;
	return slot;
}

static void store(struct each_map *map, uint64_t hash, uint32_t number)
{
	size_t slot = find_slot(map, hash);

	if (!map->numbers[slot])
		map->n_entries++;
	map->hashes[slot] = hash;
	map->numbers[slot] = number;
}

uint32_t each_map_get(const struct each_map *map, uint64_t hash)
{
	return map->n_slots ? map->numbers[find_slot(map, hash)] : 0;
}

/* A quarter of the slots stays free, so that a search ends soon. */
int each_map_reserve(struct each_map *map, size_t n_entries)
{
	struct each_map larger = { .n_slots = FIRST_SLOTS };

	if (n_entries <= map->n_slots / 4 * 3)
		return 0;
	while (n_entries > larger.n_slots / 4 * 3)
		larger.n_slots *= 2;
	larger.hashes = calloc(larger.n_slots, sizeof(*larger.hashes));
	larger.numbers = calloc(larger.n_slots, sizeof(*larger.numbers));
	if (!larger.hashes || !larger.numbers) {
		each_map_release(&larger);
		return -ENOMEM;
	}
	for (size_t slot = 0; slot < map->n_slots; slot++)
		if (map->numbers[slot])
			store(&larger, map->hashes[slot], map->numbers[slot]);
	each_map_release(map);
	*map = larger;
	return 0;
}

int each_map_set(struct each_map *map, uint64_t hash, uint32_t number)
{
	int rc = each_map_reserve(map, map->n_entries + 1);

	if (rc == 0)
		store(map, hash, number);
	return rc;
}

void each_map_release(struct each_map *map)
{
	free(map->hashes);
	free(map->numbers);
	*map = (struct each_map){};
}
