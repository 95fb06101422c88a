/* SPDX-License-Identifier: Apache-2.0 */
/*
 * capacity: what a person needs to know when there is no room for a lock or a name: which limit, how much of it is in
 * use, and the setting, option or command that raises it. The library's error says only that some limit was reached.
 *
 * Used by: the commands that ask for locks and names.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_CAPACITY_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_CAPACITY_H

#include <stdbool.h>
#include <stddef.h>

#include "lib/paxshm.h"

#define ROOM_TEXT 576

/* Fills `out` and answers it. */
char *room_text(const struct paxshm_status *status, char out[ROOM_TEXT]);

/* Why this host can grant no new lock although it has a quorum; NULL: it can. `status` is of a PAXSHM_LOOK session. */
const char *lack_text(const struct paxshm_status *status, char out[ROOM_TEXT]);

/* Whether long keys, shared locks or waiters find no room. */
bool is_partly_full(const struct paxshm_status *status);

/* As fail() with exit_status_or_too_old(), and for -ENOSPC with that text. */
int fail_for_room(paxshm_session *s, const char *what, int rc);

/* Says that there is no room for another value. Returns the exit status. */
int fail_for_value_room(paxshm_session *s, const char *what);

/* For names: as fail_for_name(). */
char *name_room_text(const struct paxshm_name_room *room, const struct paxshm_status *status, size_t name_len,
		     char out[ROOM_TEXT]);
int fail_for_name_room(paxshm_session *s, const char *what, int rc);

#endif
