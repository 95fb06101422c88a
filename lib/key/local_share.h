/* SPDX-License-Identifier: Apache-2.0 */
/*
 * local_share: acquires and releases a shared lock that this host holds, without the agent or a system call. The steps
 * are those of shm/gate/gate_share.h. When one fails, or all notes of the session are in use, the agent is asked.
 *
 * An acquisition is valid if the host's lease is valid after the token was allocated, in the incarnation of the gate's
 * terms.
 */
#ifndef PAXSHM_LIB_KEY_LOCAL_SHARE_H
#define PAXSHM_LIB_KEY_LOCAL_SHARE_H

#include "lib/key/local_lock.h"

/* Makes one attempt at the gate that the handle knows. The caller is alone in the handle. If this sets *ret_gate to a
 * gate, the caller must report that gate to the agent. */
bool local_share_take(struct paxshm_lock_handle *l, uint32_t *ret_gate);

/* As local_lock_acquire() and local_lock_release(). */
enum local_lock local_share_acquire(struct paxshm_lock_handle *l, struct paxshm_grant *grant);
bool local_share_release(struct paxshm_lock_handle *l);

/* Tries the same for a busy handle, and looks the gate up if necessary. Returns false if the agent must be asked. */
bool local_share_join(struct paxshm_lock_handle *l);

/* Frees the handle's note, also if the lock was lost. Returns the gate that the caller must pass to call_report_gate(),
 * or 0. */
uint32_t local_share_leave(struct paxshm_lock_handle *l);

#endif
