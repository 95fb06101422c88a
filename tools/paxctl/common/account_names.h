/* SPDX-License-Identifier: Apache-2.0 */
/*
 * account_names: the names of users and groups, as this host knows them.
 *
 * Used by: the commands that list spaces.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_ACCOUNT_NAMES_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_ACCOUNT_NAMES_H

#include "lib/paxshm.h"

/* "": the number is PAXSHM_NO_ID, or not known. Valid until the next call. */
const char *user_name(uint32_t uid);
const char *group_name(uint32_t gid);

/* "user-UID" in `out` for the "user-NAME" of a known user; else `space` itself. */
const char *space_by_number(const char *space, char out[PAXSHM_NAME_BYTES]);

#endif
