/* SPDX-License-Identifier: Apache-2.0 */
/*
 * handle: struct paxshm_lock_handle: one owner of one key, and what it has acquired.
 *
 * Its fields are written by the one thread that uses it (bias.h), under the session's mutex, or by the thread that has
 * made it busy. paxshm_lock_check() reads those marked atomic at any time.
 */
#ifndef PAXSHM_LIB_LOCKS_HANDLE_H
#define PAXSHM_LIB_LOCKS_HANDLE_H

#include "shm/layout.h"
#include "lib/locks/bias.h"
#include "lib/core/wait_limit.h"
#include "lib/paxshm.h"

struct timing {            /* of the acquire in progress: timing.h */
	uint64_t since_ns; /* 0: the clock does not run */
	bool cold;         /* otherwise it is a wait */
};

struct paxshm_lock_handle { /* the uncontended path needs the first two cache lines */
	struct paxshm_session *session;
	const uint32_t *mine; /* the session's */
	struct bias bias;
	struct gate *gate_at; /* of `gate`; NULL: not known */
	const struct gate_terms *terms;
	/* Atomic. What is owned is written before depth leaves 0. */
	uint32_t depth;        /* times acquired; 0: not owned */
	uint32_t mode;         /* PAXSHM_EX: owned at the gate; PAXSHM_PR: a shared lock, a permit, a name */
	uint32_t gate, serial; /* the gate that serves the key while its terms have this serial; gate 0: not known */
	uint64_t token, incarnation;
	uint64_t shown;          /* EX: the second in which it last wrote into the gate what people see there */
	uint32_t gate_count;     /* EX: the gate's count of this acquisition */
	uint32_t handed;         /* direct hand-offs to a waiter that are not yet counted in the gate */
	uint32_t queued;         /* `gate_count` of the last acquisition during which others waited; 0: none */
	bool died;               /* the last exclusive holder before it died */
	bool is_on_nfs;          /* atomic: the key is that of a file on NFS, so a release writes back (file_cache.h) */
	struct share_note *note; /* PR: it shares the lock without the agent (local_share.h); NULL: it does not */
	uint32_t place;          /* of the note that it had last */
	uint64_t refreshed_base; /* of the delegation of its last acquisition: file_cache.h */
	/* Rarely used. */
	uint64_t claim;                          /* PR without a note: the agent's number of this request */
	struct paxshm_lock_handle *next, **link; /* all handles of the session */
	bool busy;                               /* a thread is acquiring or releasing it without the mutex */
	uint16_t async_slot; /* 1 + the call slot of its asynchronous acquire, which keeps it busy; 0: none */
	bool told_lost;      /* EVENT_LOST was delivered. Set in a shared handle only */
	uint8_t told_wanted; /* how it is to be stopped, as EVENT_WANTED said: enum name_state; 0: it was not said */
	bool is_name;        /* the key is a name's. Written once: by paxshm_name_ref() */
	uint16_t limit;      /* of a semaphore; 0: the key is a lock's. Written once: by paxshm_semaphore_ref() */
	const struct name_report *report; /* of a name that is being registered: its request brings it */
	struct timing timing;
	uint64_t acquirer; /* bias_this_thread() of the thread that acquired it; 0: several did. Under the mutex */
	uint32_t key_len;
	uint8_t key[KEY_MAX];
	/* Of paxshm_register(). */
	struct paxshm_lock_handle *older, **older_link; /* all registered names, the newest first */
	/* Of paxshm_lock(). */
	uint64_t thread;                        /* number of its thread; 0: a handle of paxshm_lock_ref() */
	struct paxshm_lock_handle *bucket_next; /* in its bucket; also of a registered name */
	pid_t thread_id;                        /* the kernel's id of that thread */
	bool crowded;                           /* beyond BY_KEY_MAX: freed as soon as it owns nothing */
};

#define HANDLE_BUCKETS 256u /* a power of two */
#define BY_KEY_MAX 1024u

struct handles_by_key { /* those of paxshm_lock(), by thread and key */
	struct paxshm_lock_handle *buckets[HANDLE_BUCKETS];
	uint32_t n;
	uint64_t made; /* since the last sweep */
};

struct registered_names { /* by key */
	struct paxshm_lock_handle *buckets[HANDLE_BUCKETS], *newest;
};

/* 0; -EINVAL: no handle; -EPERM: another process's. */
static inline int handle_check(const struct paxshm_lock_handle *l)
{
	if (!l)
		return -EINVAL;
	return *l->mine ? 0 : -EPERM;
}

/* Names the calling thread. It is never used again: a new thread does not inherit the locks of an ended one. */
uint64_t handle_thread_number(void);

/* Acquires under the mutex between two attempts to register (bias.h). A prime, so the attempts reach each acquire of a
 * loop in turn. */
#define HANDLE_BIAS_AFTER 131071u

/* The caller's, until handle_link(). NULL: no memory. thread: of paxshm_lock(), else 0. */
struct paxshm_lock_handle *handle_new(struct paxshm_session *s, const void *key, size_t len, uint64_t thread);

/* The caller holds the mutex. */
void handle_link(struct paxshm_lock_handle *l);
void handle_unlink(struct paxshm_lock_handle *l);

/* Whether an owned handle still owns its lock: as lease_state(). */
int handle_state(const struct paxshm_lock_handle *l);

enum { HANDLE_ENTERED, HANDLE_REENTERED };

/* Makes the handle busy: the thread's alone until handle_leave(), without the mutex; so requests about one handle
 * reach the agent in order. If another thread has acquired it meanwhile, acquires it once more: HANDLE_REENTERED and
 * the token. -EBUSY: `flags` has PAXSHM_NOWAIT, and another thread has made it busy; -EALREADY: it is busy, and this
 * acquire or that one is asynchronous; -ENOTCONN; as wait_limit_over() or handle_reenter(). */
int handle_enter(struct paxshm_lock_handle *l, uint32_t mode, uint32_t flags, struct wait_limit wait_limit,
		 uint64_t *ret_token);
void handle_leave(struct paxshm_lock_handle *l, bool owned);

/* The same for a caller that is alone in the handle (bias.h). It wakes no thread. */
void handle_leave_locked(struct paxshm_lock_handle *l, bool owned);

/* Acquires an owned handle once more. 0; -EDEADLK: shared, and `mode` is exclusive; -ENOSPC; or as handle_state(). */
int handle_reenter(struct paxshm_lock_handle *l, uint32_t mode);

#endif
