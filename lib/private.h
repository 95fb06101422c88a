/* SPDX-License-Identifier: Apache-2.0 */
/*
 * private: what paxctl and the Python package need beyond paxshm.h. It is not installed, and may change with any
 * release. libpaxshm.a has these functions; libpaxshm.so does not export them.
 */
#ifndef PAXSHM_LIB_PRIVATE_H
#define PAXSHM_LIB_PRIVATE_H

#include "lib/paxshm.h"
#include "shm/session/session_role.h"

#pragma GCC visibility push(default)

/* Adds the SESSION_ flags `set` to the role of the session and of its session for files, and removes `clear`. It does
 * not wait: the agent learns of it before the session's next request, and at the latest when its processes have ended. */
void paxshm_declare(paxshm_session *s, uint32_t set, uint32_t clear);

#pragma GCC visibility pop

#endif
