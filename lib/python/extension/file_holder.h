/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_holder: the list of the FileLocks, blocks of once() and pieces of each() that hold a file's lock. Each has a
 * handle of its own, so it excludes even its own thread, and claim.h does not know it. The GIL protects all of this.
 */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_FILE_HOLDER_H
#define PAXSHM_LIB_PYTHON_EXTENSION_FILE_HOLDER_H

#include "lib/python/extension/convert.h"

#include <sys/queue.h>

struct file_holder {
	struct key key;
	PyObject *owner;                  /* the object that contains this; NULL if it is not in the list */
	void (*abandon)(PyObject *owner); /* releases without an exception, and calls file_holder_remove() */
	bool any_thread_releases;
	pthread_t thread; /* that has acquired */
	pid_t pid;
	LIST_ENTRY(file_holder) link;
};

/* Records that the calling thread has acquired holder->key. */
void file_holder_add(struct file_holder *holder, PyObject *owner, void (*abandon)(PyObject *owner));

/* The holder need not be in the list. */
void file_holder_remove(struct file_holder *holder);

/* Whether the key has a file holder that only the calling thread can release. */
bool file_holder_exists(const struct key *key);

/* Abandons all holders except those of the threads in the set `running` (see convert_has_thread()). */
void file_holder_abandon_all(PyObject *running);

/* In a forked child: abandons the parent's holders, without effect on their locks. */
void file_holder_abandon_inherited(void);

#endif
