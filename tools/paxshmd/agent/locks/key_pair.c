/* SPDX-License-Identifier: Apache-2.0 */
/* key_pair: finds the other one of the two host locks that fetch.c has paired. */
#include "lib/file/file_key.h"
#include "tools/paxshmd/agent/internal.h"

static bool is_second(const struct host_lock *l)
{
	return !l->name && key_is_of_place(l->key, l->key_len);
}

static uint32_t partner_of(const struct agent *a, uint32_t i)
{
	uint32_t other = a->partners[i];

	return other && a->partners[other] == i && a->state.locks[other].key_len ? other : 0;
}

const struct host_lock *second_key_first(const struct agent *a, const struct host_lock *l)
{
	uint32_t first = is_second(l) ? partner_of(a, (uint32_t)(l - a->state.locks)) : 0;

	return first ? &a->state.locks[first] : NULL;
}

uint32_t second_key_of(const struct agent *a, uint32_t first)
{
	uint32_t i = partner_of(a, first);

	return i && is_second(&a->state.locks[i]) ? i : 0;
}
