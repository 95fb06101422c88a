/* SPDX-License-Identifier: Apache-2.0 */
/* lock: what the class paxshm.Lock shares with MultiLock, tasks, semaphores and values. */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_LOCK_H
#define PAXSHM_LIB_PYTHON_EXTENSION_LOCK_H

#include "lib/python/extension/block.h"
#include "lib/python/extension/claim.h"

struct lock {
	PyObject base;
	struct claim_list claims;
	PyObject *weak_references;
	double timeout;
	uint32_t mode;
	bool blocking;
	struct key key; /* len 0: __init__() was not called */
};

/* Each raises the exception for `rc` of an acquire, a release or a check, and returns NULL. */
PyObject *lock_raise_refused(paxshm_session *s, int rc, const struct key *key, const struct paxshm_grant *grant);
PyObject *lock_raise_lost(int rc, const struct key *key);
PyObject *lock_raise_unchecked(int rc, const struct key *key);

/* Raises the error for a wait without a limit on a key that only the calling thread could release. */
PyObject *lock_raise_deadlock(const struct key *key, const char *through);

/* Returns false with that exception if the wait would be for a FileLock or a once() of the calling thread. */
bool lock_may_wait(const struct key *key, uint64_t deadline_ns);

/* The options of an acquire that waits for `timeout` seconds, which end at `deadline_ns`. The first acquire of a
 * session has waited for the pool anyway, so it also waits for a holder that is missing there. */
struct paxshm_acquire lock_options(uint32_t mode, double timeout, uint64_t deadline_ns, bool is_first);

extern PyObject *lock_type;

/* These act for the calling thread on the Lock `self`. lock_hold() acquires once, or returns false with an exception.
 * lock_leave() releases once, and returns None, or NULL with an exception. lock_count() returns the number of
 * unreleased acquires. No Python code runs after the grant, or before the release. */
bool lock_hold(PyObject *self, double timeout);
PyObject *lock_leave(PyObject *self, bool has_failed);
size_t lock_count(PyObject *self);

/* Gives the holder a handle. Returns a reference to its session, or NULL with an exception. */
struct session *lock_bind(struct holder *holder, const struct key *key, uint64_t deadline_ns);

/* Returns the handle by which the calling thread holds the Lock `self`, or NULL without an exception. */
paxshm_lock_handle *lock_thread_handle(PyObject *self, struct key *ret_key);

/* Returns the capsule of the handle by which the running task holds it, or NULL with an exception. */
PyObject *lock_task_handle(PyObject *self);

/* Releases all permits except those of the threads in the set `running` (see convert_has_thread()). */
void semaphore_release_all(PyObject *running);

/* For "O&": the handle in a capsule of tasks.c. */
int task_convert_handle(PyObject *capsule, void *ret);

#endif
