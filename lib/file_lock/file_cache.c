/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/file_lock/file_cache.h"

#include <stdio.h>

#include "lib/file/file_system.h"
#include "lib/file/path.h"
#include "lib/file_lock/file_exclusion.h"

#define REMEMBERED 16384u

enum { WRITES_BACK = 1, HAS_TICKED = 2, FLAGS = WRITES_BACK | HAS_TICKED };

/* Records for each gate the delegation that was last refreshed, and its flags; entries are atomic. The record is kept
 * per process, because a new handle must not make a warm acquire wait for the server. */
static uint64_t refreshed[REMEMBERED];
static uint64_t refreshed_streaks[REMEMBERED]; /* the same for streaks, by the hash of the key */

/* Returns the first token of the delegation, or 0 if the agent granted a shared lock or a permit without a gate. */
static uint64_t base_of(const struct paxshm_lock_handle *l)
{
	bool has_gate = l->mode == PAXSHM_EX || l->note;

	return has_gate ? atom_load_relaxed(&l->terms->base) : 0;
}

/* Returns the streak of the present acquisition, or 0 if it is unknown. Only the agent's grant names a streak, and a
 * later acquisition at the gate may belong to another one. */
static uint64_t streak_of(const struct paxshm_lock_handle *l)
{
	return l->streak_token == atom_load_relaxed(&l->token) ? l->streak : 0;
}

/* Returns how many tokens this host had used in the present delegation before it got the handle's. */
static uint64_t tokens_used(const struct paxshm_lock_handle *l)
{
	return l->token - base_of(l);
}

/* Returns a number that changes if a later key of the file was held without the handle's own key, or if another service
 * has held the file. It returns 0 if that is unknown. A holder on this host who uses another path may have a cache of
 * its own. That holder uses tokens of the later key only, and so increases that key's lead. */
static uint64_t others_of(const struct paxshm_lock_handle *l, const struct paxshm_lock_handle *later,
			  uint64_t (*id_of)(const struct paxshm_lock_handle *))
{
	uint64_t id = id_of(later);
	uint64_t lead = 0;

	if (!id)
		return 0;
	if (l->mode == PAXSHM_EX)
		lead = tokens_used(later) - tokens_used(l);
	return hash_mix(id ^ hash_mix(lead ^ l->file->range.stamp));
}

/* Combines two ids, of which 0 is unknown. */
static uint64_t combine(uint64_t id, uint64_t other)
{
	return id && other ? hash_mix(id ^ other) : 0;
}

/* Returns a hash of the session, the key and the id of its delegation or streak, or 0 if that id is 0. */
static uint64_t record_of(const struct paxshm_lock_handle *l, uint64_t (*id_of)(const struct paxshm_lock_handle *))
{
	uint64_t id = id_of(l);

	if (l->file)
		id = combine(id, others_of(l, l->file->second, id_of));
	if (l->file && l->file->link)
		id = combine(id, others_of(l, l->file->link->key, id_of));
	if (id && l->is_plain)
		id = hash_mix(id);
	if (!id)
		return 0;
	return hash_bytes(hash_mix(l->session->serial) ^ id, l->key, l->key_len) & ~(uint64_t)FLAGS;
}

/* Returns false if a plain key names no file. The handle of a private job has no `file`. */
static bool resolve(const struct paxshm_lock_handle *l, const char *written, char ret[PATH_MAX])
{
	if (l->is_plain)
		return path_resolve_existing((const char *)l->key, ret) == 0;
	if (l->file)
		snprintf(ret, PATH_MAX, "%s", l->file->path);
	else if (path_resolve(written, ret) < 0)
		snprintf(ret, PATH_MAX, "%s", written);
	return true;
}

/* Discards what this host has cached of the file, and returns the flags. `written` is the result of file_key_path(),
 * unless the key is plain. */
static uint64_t refresh(const struct paxshm_lock_handle *l, const char *written)
{
	char path[PATH_MAX];

	if (!resolve(l, written, path))
		return 0;
	if (!l->file || !l->file->is_path_refreshed)
		path_refresh(path);
	unsigned properties = file_system_properties(path);

	if (!(properties & FS_KEEPS_PAGES))
		return 0;
	file_system_drop_pages(path);
	bool only_reads = l->mode != PAXSHM_EX && !l->limit;

	if (!(properties & FS_COMPARES_TIMES) || only_reads)
		return WRITES_BACK;
	file_system_await_tick();
	return WRITES_BACK | HAS_TICKED;
}

/* Refreshes unless this process has done so in the same streak. Returns the flags. */
static uint64_t refresh_once_in_streak(const struct paxshm_lock_handle *l, const char *written)
{
	uint64_t streak = record_of(l, streak_of);
	uint64_t *entry = &refreshed_streaks[hash_bytes(0, l->key, l->key_len) % REMEMBERED];
	uint64_t last = atom_load_acquire(entry);

	if (!streak || (last & ~(uint64_t)FLAGS) != streak) {
		last = streak | refresh(l, written);
		if (streak)
			atom_store_release(entry, last);
	}
	return last & FLAGS;
}

void file_cache_refresh(struct paxshm_lock_handle *l)
{
	const char *key = (const char *)l->key;
	char path[PATH_MAX];

	l->is_plain = !file_key_path(key, l->key_len, path);
	if (l->is_name || l->is_auxiliary)
		return;
	if (l->is_plain && !file_key_may_be_path(key, l->key_len))
		return;
	uint64_t *entry = &refreshed[l->gate % REMEMBERED];
	uint64_t last = atom_load_acquire(entry);
	uint64_t delegation = record_of(l, base_of);

	if (!delegation || (last & ~(uint64_t)FLAGS) != delegation) {
		last = delegation | refresh_once_in_streak(l, path);
		if (delegation)
			atom_store_release(entry, last);
	}
	if (l->file)
		l->file->is_path_refreshed = false;
	atom_store_relaxed(&l->writes_back, (bool)(last & WRITES_BACK));
}

void file_cache_refresh_if_due(struct paxshm_lock_handle *l)
{
	uint64_t heads = file_key_heads;
	uint64_t now = base_of(l) ? base_of(l) + heads : 0; /* the sum that file_cache_refresh_is_due() compares */

	if (!now || now != l->refreshed || l->file)
		file_cache_refresh(l);
	l->refreshed = now;
	if (l->file)
		l->file->second->refreshed = base_of(l->file->second) + heads;
}

void file_cache_await_tick(const struct paxshm_lock_handle *l)
{
	uint64_t *entry = &refreshed[l->gate % REMEMBERED];
	uint64_t ticked = record_of(l, base_of) | WRITES_BACK | HAS_TICKED;

	if (!atom_load_relaxed(&l->writes_back) || atom_load_acquire(entry) == ticked)
		return;
	file_system_await_tick();
	atom_store_release(entry, ticked);
}

void file_cache_write_back(const struct paxshm_lock_handle *l)
{
	const char *key = (const char *)l->key;
	char path[PATH_MAX];

	if (atom_load_relaxed(&l->writes_back))
		file_system_write_back(file_key_path(key, l->key_len, path) ? path : key);
}
