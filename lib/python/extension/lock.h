/* SPDX-License-Identifier: Apache-2.0 */
/* lock: the errors of the class paxshm.Lock, which are the same for threads and for tasks. */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_LOCK_H
#define PAXSHM_LIB_PYTHON_EXTENSION_LOCK_H

#include "lib/python/extension/convert.h"

/* Each raises the exception for `rc` of an acquire, a release or a check, and returns NULL. */
PyObject *lock_raise_refused(paxshm_session *s, int rc, const struct key *key, const struct paxshm_grant *grant);
PyObject *lock_raise_lost(int rc, const struct key *key);
PyObject *lock_raise_unchecked(int rc, const struct key *key);

/* The options of an acquire that waits for `timeout` seconds, which end at `deadline_ns`. */
struct paxshm_acquire lock_options(uint32_t mode, double timeout, uint64_t deadline_ns);

#endif
