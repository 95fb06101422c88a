/* SPDX-License-Identifier: Apache-2.0 */
/*
 * handle: struct paxshm_lock_handle: one owner of one key, and what it has acquired.
 *
 * Its fields are written by the one thread that uses it (bias.h), under the session's mutex, or by the thread that has
 * made it busy. paxshm_lock_check() reads those marked atomic at any time.
 */
#ifndef PAXSHM_LIB_KEY_HANDLE_H
#define PAXSHM_LIB_KEY_HANDLE_H

#include "lib/key/bias.h"
#include "lib/paxshm.h"
#include "lib/session/wait_limit.h"
#include "shm/layout.h"

struct timing {            /* of the acquire in progress: timing.h */
	uint64_t since_ns; /* when the measurement began; 0 if none is running */
	bool cold;         /* the lock was free, so this counts as a cold acquire and not as a wait */
};

struct paxshm_lock_handle { /* the uncontended path needs the first two cache lines */
	struct paxshm_session *session;
	const uint32_t *mine; /* a copy of the session's pointer, which detects a fork */
	struct bias bias;
	struct gate *gate_at; /* the address of `gate`; NULL if unknown */
	const struct gate_terms *terms;
	/* These fields are atomic. Those that describe an acquisition are written before `depth` becomes nonzero. */
	uint32_t depth;        /* times acquired; 0: not owned */
	uint32_t mode;         /* PAXSHM_EX: owned at the gate; PAXSHM_PR: a shared lock, a permit, a name */
	uint32_t gate, serial; /* the gate that serves the key while its terms have this serial; gate 0: not known */
	uint64_t token, incarnation;
	uint64_t shown;      /* EX: the second in which local_lock_show() last updated the gate's statistics */
	uint32_t gate_count; /* EX: the gate's count of this acquisition */
	uint32_t handed;     /* direct hand-offs to a waiter that are not yet counted in the gate */
	uint32_t queued;     /* `gate_count` of the last acquisition during which others waited; 0: none */
	bool died;           /* the previous exclusive holder died while it held the lock */
	bool writes_back;    /* atomic: the key is that of a file which each release must write back (file_cache.h) */
	bool is_file;        /* key_is_path(), and the job is not private. Written once */
	bool busy;           /* a thread is acquiring or releasing it without the mutex */
	struct share_note *note;     /* PR: its note if it shares the lock without the agent (local_share.h), or NULL */
	uint32_t place;              /* the index of the note that it used last */
	uint64_t refreshed;          /* what file_cache_refresh_is_due() compares with; 0: nothing */
	struct file_exclusion *file; /* atomic; set once, at the first acquire of such a key: file_exclusion.h */
	/* Rarely used. */
	uint64_t partner;              /* of a file's two keys: the field of that name in struct ring_request */
	uint64_t claim;                /* PR without a note: the agent's number of this request */
	uint64_t streak, streak_token; /* the streak of the acquisition with that token (file_cache.h); 0: none */
	uint8_t withheld;              /* atomic: see handle_withhold() */
	uint16_t async_slot;           /* 1 + the call slot of its asynchronous acquire, which keeps it busy; 0: none */
	bool told_lost;                /* atomic: EVENT_LOST was delivered; only set once the handle is BIAS_SHARED */
	uint8_t told_wanted; /* atomic: the enum name_state that EVENT_WANTED reported; 0: there was no such event */
	bool is_name;        /* the key is a name's. Written once: by paxshm_name_ref() */
	bool is_auxiliary;   /* made by handle_ref(), or a file's second key. Written once */
	bool is_plain;       /* at the last refresh, file_key_path() had no path for the key (file_cache.h) */
	uint16_t limit;      /* of a semaphore; 0: the key is a lock's. Written once: by paxshm_semaphore_ref() */
	const struct name_report *report;    /* sent with the request while a name is being registered */
	struct paxshm_lock_handle *of_value; /* atomic: the job's lock of a file's value (value.c), or NULL */
	struct timing timing;
	uint64_t acquirer; /* bias_this_thread() of the thread that acquired it; 0: several did. Under the mutex */
	/* Of paxshm_register(). */
	struct paxshm_lock_handle *older, **older_link; /* all registered names, the newest first */
	/* Of paxshm_lock(): thread_handles.h. What a search by key needs lies beside the key. */
	uint64_t thread;                        /* number of its thread; 0: a handle of paxshm_lock_ref() */
	struct paxshm_lock_handle *bucket_next; /* in its bucket; also of a registered name */
	/* In the session's list, or in that of its thread's active handles. `next` is atomic; no `link`: in neither. */
	struct paxshm_lock_handle *next, **link;
	uint32_t hash; /* of the key; it selects the bucket */
	uint32_t key_len;
	uint8_t key[]; /* followed by a NUL */
};

#define HANDLE_BUCKETS 256u /* a power of two */

struct registered_names { /* by key */
	struct paxshm_lock_handle *buckets[HANDLE_BUCKETS], *newest;
};

/* Returns 0, -EINVAL for NULL, or -EPERM if the handle was inherited through fork(). */
static inline int handle_check(const struct paxshm_lock_handle *l)
{
	if (!l)
		return -EINVAL;
	return *l->mine ? 0 : -EPERM;
}

/* Returns a number for the calling thread. Numbers are never reused, so a new thread does not inherit the locks of one
 * that has ended. */
uint64_t handle_thread_number(void);

/* The number of acquires under the mutex before each attempt to register for membarrier(2) (bias.h). */
#define HANDLE_BIAS_AFTER 131071u

/* Allocates a handle, which belongs to the caller until handle_link(). Returns NULL if memory is short. `thread` is the
 * thread's number for a handle of paxshm_lock(), and otherwise 0. */
struct paxshm_lock_handle *handle_new(struct paxshm_session *s, const void *key, size_t len, uint64_t thread);
void handle_free(struct paxshm_lock_handle *l);

/* As paxshm_lock_ref(), for a name or for a lock that the library takes for itself. The handle is of `s` even if the
 * key is a file's. A job keeps a file's value under that key, so a queue for the file needs another one. */
int handle_ref(paxshm_session *s, const void *key, size_t len, paxshm_lock_handle **ret_handle);

/* The caller of these two holds the mutex, unless the list is that of its own thread (thread_handles.h). Release: pairs
 * with the acquires in handle_walk_next(). */
static inline void handle_link(struct paxshm_lock_handle *l, struct paxshm_lock_handle **list)
{
	atom_store_release(&l->next, *list);
	l->link = list;
	if (l->next)
		l->next->link = &l->next;
	atom_store_release(list, l);
}

static inline void handle_unlink(struct paxshm_lock_handle *l)
{
	atom_store_release(l->link, l->next);
	if (l->next)
		l->next->link = l->link;
	l->link = NULL;
}

/* Checks whether a handle that acquired its lock still holds it. Returns as lease_state(). */
int handle_state(const struct paxshm_lock_handle *l);

/* Sets how many grants the handle has while its acquire waits: see session_withhold(). handle_leave() resets it. */
void handle_withhold(struct paxshm_lock_handle *l, uint8_t grants);

enum { HANDLE_ENTERED, HANDLE_REENTERED };

/* Makes the handle busy and returns HANDLE_ENTERED. Until handle_leave() only this thread uses the handle, without the
 * mutex, so requests about one handle reach the agent in order. If the handle already holds its lock, this acquires it
 * once more and returns HANDLE_REENTERED with the token. It first waits while another thread has made the handle busy,
 * or holds an exclusive lock or a permit through it. Errors: instead of that wait, -EBUSY with PAXSHM_NOWAIT, and
 * -EALREADY if either acquire is asynchronous; -ENOTCONN; those of wait_limit_over() and handle_reenter(). */
int handle_enter(struct paxshm_lock_handle *l, uint32_t mode, uint32_t flags, struct wait_limit wait_limit,
		 uint64_t *ret_token);
void handle_leave(struct paxshm_lock_handle *l, bool owned);

/* As handle_leave(), for a caller that holds the mutex or is inside the bias (bias.h). It wakes no thread. */
void handle_leave_locked(struct paxshm_lock_handle *l, bool owned);

/* Acquires a held lock once more. Returns 0, -EDEADLK if the lock is shared and `mode` is exclusive, -ENOSPC if the
 * depth would overflow, or an error of handle_state(). */
int handle_reenter(struct paxshm_lock_handle *l, uint32_t mode);

#endif
