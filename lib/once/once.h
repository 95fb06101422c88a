/* SPDX-License-Identifier: Apache-2.0 */
/*
 * once: the sequence of every form of `once` (README.md). paxshm_once_begin() and paxshm_once_end() are made of these
 * steps:
 *
 *	paxshm_once_new()
 *	paxshm_once_look()       needs no session, and tells whether anything remains to be done
 *	paxshm_once_acquire()    takes the lock, looks again, and begins an attempt
 *	do the work
 *	paxshm_once_sync()       if the work has succeeded
 *	paxshm_once_conclude()   only if the lock is still held, because the files may be another holder's by now
 *	paxshm_once_free()
 *
 * Used by: paxctl and the Python package. As with lib/private.h, only libpaxshm.a has these functions.
 */
#ifndef PAXSHM_LIB_ONCE_ONCE_H
#define PAXSHM_LIB_ONCE_ONCE_H

#include "lib/once/terms.h"
#include "lib/paxshm.h"

/* A caller that waits in its own way, as paxctl does, supplies these functions. */
struct once_driver {
	/* Acquires `l`, which has that key in `s`. Returns as paxshm_lock_acquire(). */
	int (*acquire)(paxshm_session *s, const char *key, paxshm_lock_handle *l, const struct paxshm_acquire *how);
	/* Returns the session for the locks of files. It is called only in a job, while the job's queue is held. */
	paxshm_session *(*open_files)(void);
	/* Is called before an existing output is dealt with. */
	void (*before_moving)(void);
};

#pragma GCC visibility push(default)

/* Resolves `path`, and copies `from`, which may be NULL. Returns 0, -ENOMEM, an error of path_resolve_now(), -EINVAL
 * for invalid inputs, or -EISDIR if only a directory can have this path, such as "done/" or "done/.". */
int paxshm_once_new(const char *path, const struct paxshm_inputs *from, enum once_mode mode, paxshm_once **ret_once);
/* Releases the locks if they are held. It accepts NULL. */
void paxshm_once_free(paxshm_once *once);

/* Looks at the output without a lock. On NFS, the answer may be as old as paxshm_once_new(). Returns an enum
 * once_state, of which only ONCE_IS_DONE is 0, or an error:
 *   -EISDIR          the output is a directory with neither a marker nor a record, or has been emptied
 *   -EACCES, -EROFS  the work is needed, and the output cannot be created
 *   others           from stat(2), or about the input that paxshm_once_bad_input() names */
int paxshm_once_look(paxshm_once *once);
/* Returns whether an attempt is running, was killed, or has failed and left output. It needs no lock. */
bool paxshm_once_is_unfinished(paxshm_once *once);
/* Returns the input that has caused the last error, or NULL. With -EINVAL, it overlaps the output or is neither a file
 * nor a directory. */
const char *paxshm_once_bad_input(const paxshm_once *once);

/* Waits for the lock as `how` says; with PAXSHM_NOWAIT, it only tries. Returns 0 if the work is done, 1 with the lock
 * and a new attempt, or an error of the look or the acquire. It also returns -EDEADLK if the caller itself holds the
 * lock, and -ENOTEMPTY, after a message, if an existing output is in the way. With ONCE_UNFINISHED_INPUT,
 * paxshm_once_bad_input() names the input. `grant` and `driver` may be NULL. */
int paxshm_once_acquire(paxshm_once *once, paxshm_session *s, const struct paxshm_acquire *how,
			struct paxshm_grant *grant, const struct once_driver *driver);

/* The output's resolved path, which a wait can change, and the key of its lock. */
const char *paxshm_once_path(const paxshm_once *once);
const char *paxshm_once_key(const paxshm_once *once);
/* The held lock of the output, and its session, whose lease counts. In a job, that is not the caller's session. */
paxshm_lock_handle *paxshm_once_lock(const paxshm_once *once);
paxshm_session *paxshm_once_session(const paxshm_once *once);

/* Records whether the work has succeeded and only its background processes are awaited. If the attempt ends in that
 * state, the next caller leaves the output alone. */
void paxshm_once_set_lingering(paxshm_once *once, bool lingers);

/* Checks that the inputs are unchanged, and waits until the output is on disk, unless it has done so. That may take
 * minutes, so check the lock afterwards. paxshm_once_conclude() reports the errors. */
void paxshm_once_sync(paxshm_once *once);

/* Ends the attempt, and keeps the lock. It returns 0, unless ONCE_SUCCEEDED has one of these results:
 *   ONCE_UNRECORDED  the work is done, but its record had vanished, so other callers may have used the output too early
 *   -ETXTBSY         an input has changed
 *   -ENOENT          the work had to create the output, and has not
 *   others           a write error, or an error of open(2), mkdir(2) or unlink(2) */
int paxshm_once_conclude(paxshm_once *once, enum once_ending ending);

/* Releases the locks. If the attempt was not concluded, it counts as killed. The caller may acquire again. */
void paxshm_once_release(paxshm_once *once);

/* Performs all steps after the work, as paxshm_once_end() does, and frees `once`. */
int paxshm_once_end_as(paxshm_once *once, enum once_ending ending);

/* Makes an existing output count as unfinished. It needs no lock. */
void paxshm_once_disown(paxshm_once *once);

#pragma GCC visibility pop

/* As paxshm_once_end_as(), but it keeps the locks and `once`. */
int once_finish(paxshm_once *once, enum once_ending ending);

/* Returns whether the concluded attempt has created its output as an empty marker. */
bool once_has_made_marker(const paxshm_once *once);

/* Moves the flags PAXSHM_ONCE_ of `how`, which may be NULL, into *ret_mode. Returns 0, or -EINVAL if the options do not
 * suit once. */
int once_split_options(const struct paxshm_acquire *how, struct paxshm_acquire *ret_how, enum once_mode *ret_mode);

/* Returns whether this thread holds the key, or a paxctl around this process does. */
bool once_waits_for_itself(paxshm_session *s, const char *key);

#endif
