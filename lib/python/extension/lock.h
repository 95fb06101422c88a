/* SPDX-License-Identifier: Apache-2.0 */
/* lock: what the class paxshm.Lock shares with tasks, semaphores and values. */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_LOCK_H
#define PAXSHM_LIB_PYTHON_EXTENSION_LOCK_H

#include "lib/python/extension/convert.h"

/* Each raises the exception for `rc` of an acquire, a release or a check, and returns NULL. */
PyObject *lock_raise_refused(paxshm_session *s, int rc, const struct key *key, const struct paxshm_grant *grant);
PyObject *lock_raise_lost(int rc, const struct key *key);
PyObject *lock_raise_unchecked(int rc, const struct key *key);

/* The options of an acquire that waits for `timeout` seconds, which end at `deadline_ns`. */
struct paxshm_acquire lock_options(uint32_t mode, double timeout, uint64_t deadline_ns);

extern PyObject *lock_type;

/* Returns the handle by which the calling thread holds the Lock `self`, or NULL without an exception. */
paxshm_lock_handle *lock_thread_handle(PyObject *self, struct key *ret_key);

/* Returns the capsule of the handle by which the running task holds it, or NULL with an exception. */
PyObject *lock_task_handle(PyObject *self);

/* For "O&": the handle in a capsule of tasks.c. */
int task_convert_handle(PyObject *capsule, void *ret);

#endif
