/* SPDX-License-Identifier: Apache-2.0 */
/*
 * thread_handles: the handles behind paxshm_lock(). A session has a hash table of them for each thread. A handle stays
 * in its table after the release, because it knows its gate.
 *
 * A handle is *active* while it holds a lock or is the thread's last one, and otherwise *idle*. Active handles are also
 * in a list, so that a search for held locks does not pay for the idle ones.
 *
 * Only a table's own thread changes the table and the list, and it needs no mutex for that. Other threads may walk the
 * list meanwhile, under the session's mutex. They miss no handle that stays active: a removed handle keeps its `next`,
 * and a handle that returns is added at the head. They meet no freed handle, because the thread takes the mutex between
 * a handle's removal and its free().
 */
#ifndef PAXSHM_LIB_KEY_THREAD_HANDLES_H
#define PAXSHM_LIB_KEY_THREAD_HANDLES_H

#include "lib/key/handle.h"

#define IDLE_EACH 16u     /* each thread may keep so many idle handles */
#define IDLE_SHARED 4096u /* the threads of a session share so many more; one thread gets at most half of them */

struct thread_handles {
	struct paxshm_lock_handle *last;   /* the one that was found last, or NULL */
	struct paxshm_lock_handle *active; /* atomic */
	struct thread_handles *next;       /* of another thread; under the mutex */
	uint64_t thread;                   /* handle_thread_number() */
	pid_t thread_id;                   /* the kernel's */
	uint32_t n, n_active, quota;       /* at most IDLE_EACH + `quota` of the `n` handles are idle */
	uint32_t evictions, newcomer;      /* their count; the hash of the handle that caused the last one */
	uint32_t n_buckets;                /* a power of two */
	bool repeats;                      /* the last search has found the same handle as the one before */
	struct paxshm_lock_handle **buckets;
};

struct thread_tables { /* those of a session; under the mutex */
	struct thread_handles *first;
	/* The main thread finds its table here, without the mutex and without a call for TLS. Its bias_this_thread() is
	 * atomic, or 0. That would not do for another thread, whose successor may get the same pointer. */
	uint64_t main_thread;
	struct thread_handles *of_main;
	uint32_t n, n_after_sweep;
	uint32_t quotas, evictions; /* the sums of all tables; `quotas` is at most IDLE_SHARED */
};

/* Finds or creates the calling thread's table, which the session owns. Returns NULL if memory is short. */
struct thread_handles *thread_handles_of(struct paxshm_session *s);

/* Finds the key's handle in the calling thread's table, and makes it the last one. The previous last handle becomes
 * idle unless it holds a lock or waits for one (if a signal handler calls), and any idle handle may be freed. Returns
 * NULL if the key has no handle and `create` is false, or if memory is short. */
struct paxshm_lock_handle *thread_handles_find(struct thread_handles *t, struct paxshm_session *s, const void *key,
					       size_t len, bool create);

/* Frees all tables of a session that is being closed, which no other thread uses. Handles that hold a lock move to the
 * session's own list. */
void thread_tables_release(struct paxshm_session *s);

/* A walk over all handles that may hold a lock: { s->handles, s->by_key.first }. It may visit a handle of another
 * thread twice. The caller holds the mutex. */
struct handle_walk {
	struct paxshm_lock_handle *next;
	const struct thread_handles *next_table;
};

/* Returns NULL at the end. Acquire: pairs with the releases in handle_link() and handle_unlink(). */
static inline struct paxshm_lock_handle *handle_walk_next(struct handle_walk *w)
{
	for (; !w->next && w->next_table; w->next_table = w->next_table->next)
		w->next = atom_load_acquire(&w->next_table->active);
	struct paxshm_lock_handle *l = w->next;

	w->next = l ? atom_load_acquire(&l->next) : NULL;
	return l;
}

#endif
