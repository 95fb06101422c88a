/* SPDX-License-Identifier: Apache-2.0 */
/*
 * undo: makes a transaction, a series of changes to mapped memory, atomic against the death of the process.
 *
 * Before a word is changed, its old value is appended to a log in memory that outlives the process. A commit empties
 * the log. A new process that finds entries restores the old values, newest first: then the memory is as it was at the
 * last commit. When a process dies, and not the machine, memory has everything that was executed: so the fences here
 * are for the compiler only.
 *
 * Why undo and not redo: code between two commits reads what it has just written, as if there were no log.
 *
 * Invariants: undo_save() comes before each change; no message and no wake leaves the process between the first change
 * and the commit; the log has room for the largest transaction (asserted).
 */
#ifndef PAXSHM_LIB_BASE_UNDO_H
#define PAXSHM_LIB_BASE_UNDO_H

#include "lib/base/base.h"

#define UNDO_AREAS 4
#define UNDO_AREA_MAX (8ull * UINT32_MAX) /* bytes: offsets in records have 32 bits */

/* Any eight bytes of an area, whatever type they have to others. */
typedef uint64_t __attribute__((may_alias)) undo_word;

/* The log lies in the memory that outlives the process. A record is the old words, followed by one header word with the
 * area (8 bits), the length in words (24) and the offset in words (32). So the log can be read from its end. */
struct undo_log {
	uint64_t used;     /* words; 0: nothing to undo */
	uint64_t capacity; /* words in `words` */
	uint64_t words[];
};

/* The process's private view of the log and of the surviving areas. The order of the areas must never change, because
 * records name them by index. */
struct undo {
	struct undo_log *log; /* NULL: changes are not logged */
	struct {
		undo_word *base;
		uint64_t words;
	} area[UNDO_AREAS];
	unsigned n_areas;
	/* This hook is called before each change, for a snapshot that is being written. */
	void (*before)(void *context, const void *at);
	void *before_context;
	void (*probe)(void *context); /* for tests: called after every save; a longjmp simulates a death */
	void (*around_commit)(void *context, bool done); /* tests: called before and after every commit */
	void *probe_context;
};

/* Adds an area. `base` must be 8-aligned and `bytes` a multiple of 8. */
static inline void undo_add_area(struct undo *u, void *base, size_t bytes)
{
	ASSERT(u->n_areas < UNDO_AREAS);
	ASSERT(((uintptr_t)base | bytes) % 8 == 0);
	ASSERT(bytes <= UNDO_AREA_MAX);
	u->area[u->n_areas].base = base;
	u->area[u->n_areas].words = bytes / 8;
	u->n_areas++;
}

/* Appends a record of the `n` words from address `from` on. Returns false if `area` does not hold them, or if the log
 * has no room. It computes with integers, because subtracting pointers into different objects is undefined. */
static inline __attribute__((always_inline)) bool undo_append(struct undo *u, uint64_t area, uintptr_t from, uint64_t n)
{
	struct undo_log *log = u->log;
	uint64_t offset = (from - (uintptr_t)u->area[area].base) / 8, used = log->used;

	if (offset + n > u->area[area].words || unlikely(used + n >= log->capacity || n >= 1u << 24))
		return false;
	log->words[used + n] = area << 56 | n << 32 | offset;
	memcpy(&log->words[used], &u->area[area].base[offset], n * 8);
	__atomic_signal_fence(__ATOMIC_SEQ_CST);
	__atomic_store_n(&log->used, used + n + 1, __ATOMIC_RELEASE);
	__atomic_signal_fence(__ATOMIC_SEQ_CST); /* the record must be written before the change */
	return true;
}

/* Saves with all hooks, in any area. It is a function of its own, so that the usual case needs no stack frame. */
static __attribute__((noinline, cold, unused)) void undo_save_slowly(struct undo *u, const void *at, uint64_t n)
{
	if (u->before)
		u->before(u->before_context, at);
	if (!u->log)
		return;
	for (uint64_t area = 0; !undo_append(u, area, (uintptr_t)at & ~(uintptr_t)7, n); area++)
		ASSERT(area + 1 < u->n_areas); /* One area holds the words, and the log has room. */
	if (u->probe)
		u->probe(u->probe_context);
}

/* Saves `n` words, from the one that holds `at` on. The usual case has no hook, and one of the first two areas. */
static inline __attribute__((always_inline)) void undo_save_words(struct undo *u, const void *at, uint64_t n)
{
	uintptr_t from = (uintptr_t)at & ~(uintptr_t)7;

	if (!u)
		return;
	bool is_plain = u->log && !u->before && !u->probe;

	if (unlikely(!is_plain) || !(undo_append(u, 1, from, n) || undo_append(u, 0, from, n)))
		undo_save_slowly(u, at, n);
}

/* Remembers `len` bytes at `at` (widened to whole words), which lie within one area. A rollback restores the whole
 * words, so never save a word that another process changes, too. It is not inlined, because an agent that has slept
 * incurs a cache miss for each line of code. */
static __attribute__((noinline, unused)) void undo_save(struct undo *u, const void *at, size_t len)
{
	undo_save_words(u, at, ((uintptr_t)at % 8 + len + 7) / 8);
}

/* The same for the one word that holds `at`, which is what most changes need. Without a copy of variable length it
 * takes half the instructions. */
static __attribute__((noinline, unused)) void undo_save_word(struct undo *u, const void *at)
{
	undo_save_words(u, at, 1);
}

/* A field that is no larger than its alignment does not cross into the next word. */
#define UNDO_SAVE(u, lvalue) \
	(sizeof(lvalue) <= MIN(__alignof__(lvalue), 8u) ? undo_save_word((u), &(lvalue)) \
							: undo_save((u), &(lvalue), sizeof(lvalue)))

/* Saves, then assigns: the usual way to change a field that must survive. */
#define SET(u, lvalue, value) \
	do { \
		UNDO_SAVE(u, lvalue); \
		(lvalue) = (value); \
	} while (0)

/* The same for a field that other processes read meanwhile: one store, with release. */
#define SET_RELEASE(u, lvalue, value) \
	do { \
		UNDO_SAVE(u, lvalue); \
		__atomic_store_n(&(lvalue), (value), __ATOMIC_RELEASE); \
	} while (0)

/* What was changed since the last commit is now final. */
static inline void undo_commit(struct undo *u)
{
	if (!u || !u->log)
		return;
	if (__builtin_expect(u->around_commit != NULL, 0))
		u->around_commit(u->probe_context, false);
	__atomic_signal_fence(__ATOMIC_SEQ_CST); /* the changes must be written before the commit */
	__atomic_store_n(&u->log->used, 0, __ATOMIC_RELEASE);
	__atomic_signal_fence(__ATOMIC_SEQ_CST);
	if (__builtin_expect(u->around_commit != NULL, 0))
		u->around_commit(u->probe_context, true);
}

/* Puts back what was changed since the last commit; true if there was anything. Idempotent: may
 * itself be interrupted and called again. Words are stored whole: lock-free readers may watch. */
static inline bool undo_rollback(struct undo *u)
{
	struct undo_log *log = u ? u->log : NULL;
	bool any = log && log->used != 0;

	while (log && log->used) {
		uint64_t header = log->words[log->used - 1];
		uint64_t area = header >> 56, n = header >> 32 & 0xffffff, offset = header & 0xffffffff;

		ASSERT(log->used <= log->capacity && n < log->used);
		ASSERT(area < u->n_areas && offset + n <= u->area[area].words);
		for (uint64_t i = 0; i < n; i++)
			__atomic_store_n(&u->area[area].base[offset + i], log->words[log->used - 1 - n + i],
					 __ATOMIC_RELEASE);
		__atomic_signal_fence(__ATOMIC_SEQ_CST);
		__atomic_store_n(&log->used, log->used - n - 1, __ATOMIC_RELEASE);
	}
	return any;
}

#endif
