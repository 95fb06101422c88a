/* SPDX-License-Identifier: Apache-2.0 */
/*
 * block: a `with` statement that Ctrl-C cannot separate from its release.
 *
 * __enter__() and __exit__() are in C, so no signal handler runs inside them. But the interpreter runs handlers in
 * three gaps that the statement does not protect:
 *
 *   between acquire() and the statement, in `with lock.acquire(5):`     every version
 *   between __enter__() and the body                                    3.14; every version for `async with`
 *   between the body and __exit__()                                     up to 3.9; every version for `async with`
 *
 * In each gap the interpreter has an object of ours on its stack, and drops it while the handler's exception is
 * pending. That object then releases. In the first gap it is the result of acquire(). In the others it is the bound
 * __exit__, a struct block, which the statement looks up before it calls __enter__().
 */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_BLOCK_H
#define PAXSHM_LIB_PYTHON_EXTENSION_BLOCK_H

#include "lib/python/extension/convert.h"

/* A mark distinguishes one acquisition of an object from its other acquisitions. It is 0 if the acquisition was not
 * made by a `with` statement. */
struct block_kind {
	PyObject *(*leave)(PyObject *self, uint64_t mark);        /* returns None, or NULL with an exception */
	PyObject *(*leave_raised)(PyObject *self, uint64_t mark); /* replaces leave() after an exception; may be NULL */
	bool (*holds)(PyObject *self, uint64_t mark);             /* whether leave() is still to be called */
	bool is_async; /* leave() is Python code, which Ctrl-C can interrupt, and returns an awaitable */
};

struct block;

/* Gives the class its __exit__ or __aexit__. Returns 0, or -1 with an exception. */
int block_add_exit(PyObject *type, const struct block_kind *kind);

/* These are the first and the last step of __enter__(). block_begin() returns NULL if the caller is not a `with`
 * statement. Pass block_end() the mark 0 if nothing was acquired. */
struct block *block_begin(PyObject *self);
void block_end(struct block *block, uint64_t mark);

/* Returns a mark that no other block of the process has. */
uint64_t block_new_mark(void);

/* Releases the acquisition unless that was done, and preserves the pending exception. */
void block_abandon(const struct block_kind *kind, PyObject *self, uint64_t mark);

/* __aenter__() and __aexit__() of a class that has the methods _enter_task(), _exit_task() and _task_holds(). Each of
 * these takes the block's mark, and _exit_task() also whether the block has raised. */
PyObject *task_block_enter(PyObject *self, PyObject *arguments);
extern const struct block_kind task_block;

/* ---- the result of acquire() ---- */

struct call_site {
	const void *frame; /* only compared; NULL: there is none */
	long instruction;
	uint64_t serial;
};

/* The first step of acquire(). */
void call_site_note(struct call_site *ret);

/* Returns whether an exception interrupted that call, so that the program never saw its result. The result's
 * Py_tp_dealloc calls this. */
bool call_site_interrupted(const struct call_site *site);

/* Returns the result for `with self.acquire() as self:`, or NULL with an exception. Call it before the acquire. */
PyObject *acquired_new(PyObject *self, const struct block_kind *kind);
void acquired_granted(PyObject *acquired, uint64_t mark);

#endif
