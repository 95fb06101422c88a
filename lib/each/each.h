/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each: the steps of a worker (README.md), for a caller that supervises the work itself and has several processes.
 *
 *	paxshm_each_new()       needs no session
 *	paxshm_each_attach()
 *	paxshm_each_prepare()   joins the other workers
 *	in each forked child:
 *		paxshm_each_help()
 *		for each piece: paxshm_each_next(), conclude paxshm_each_once(), paxshm_each_record()
 *	paxshm_each_close()     in each process
 *
 * Used by: paxctl. As with lib/private.h, only libpaxshm.a has these functions.
 */
#ifndef PAXSHM_LIB_EACH_EACH_H
#define PAXSHM_LIB_EACH_EACH_H

#include "lib/once/once.h"

/* With ONCE_ACCEPT and no stamp, a worker stops with this error if an output is partial. A message has named that. */
#define EACH_HAS_PARTIAL (-ENOTEMPTY)

/* This is how far the worker has seen the list advance. */
struct each_progress {
	uint32_t n_pieces;
	uint32_t n_begun;  /* by any worker, or done before */
	uint32_t n_failed; /* attempts of this worker and its helpers */
};

#pragma GCC visibility push(default)

/* Returns as paxshm_each_open(). `mode` takes the place of the flags PAXSHM_ONCE_. */
int paxshm_each_new(const struct paxshm_each_options *options, enum once_mode mode, paxshm_each **ret_each);
/* Until this call, paxshm_each_next_undone() shows a piece as running if it may be. */
void paxshm_each_attach(paxshm_each *each, paxshm_session *s);

/* Gets a plan, but begins no piece. Returns 1 if there may be work, and otherwise as paxshm_each_next(). */
int paxshm_each_prepare(paxshm_each *each);
/* Makes a forked child a helper, which works with its own session as a part of its parent's worker. All of them count
 * their failures together. */
void paxshm_each_help(paxshm_each *each, paxshm_session *s);

/* These describe the attempt that paxshm_each_next() has begun. */
paxshm_once *paxshm_each_once(const paxshm_each *each);
const struct paxshm_grant *paxshm_each_grant(const paxshm_each *each);
/* Records how that attempt has ended, as PAXSHM_PIECE_. Call it before the lock is released. The `once` stays valid
 * until the next piece or the close. Returns 0, or an error that a message has explained. */
int paxshm_each_record(paxshm_each *each, uint32_t ending);

/* Makes paxshm_each_next() return -ECANCELED from now on, in the worker and all its helpers. */
void paxshm_each_stop(paxshm_each *each);

struct each_progress paxshm_each_progress(const paxshm_each *each);

#pragma GCC visibility pop

#endif
