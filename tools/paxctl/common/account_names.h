/* SPDX-License-Identifier: Apache-2.0 */
/*
 * account_names: the names of users and groups, as this host knows them. A directory service may take seconds for each,
 * so all lookups of a process together get one second, and after that only numbers are shown. The functions are not
 * thread-safe.
 *
 * Used by: the commands that show spaces or users.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_ACCOUNT_NAMES_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_ACCOUNT_NAMES_H

#include "lib/paxshm.h"

#define SPACE_TEXT (2 * PAXSHM_NAME_BYTES + 2)

/* Both return "" if the id is PAXSHM_NO_ID or its name is not known. */
const char *user_name(uint32_t uid);
const char *group_name(uint32_t gid);

void account_names_forgo(void);    /* no name is looked up from now on */
bool account_names_ran_late(void); /* a lookup has outlasted the limit */

/* Returns "user-UID(NAME)" in `out` if `space` is that of a known user, else `space` itself. */
const char *space_with_user(const char *space, char out[SPACE_TEXT]);

/* Returns "user-UID" in `out` if `space` is "user-NAME" of a known user, else `space` itself. It has no time limit. */
const char *space_by_number(const char *space, char out[PAXSHM_NAME_BYTES]);

/* "user-DIGITS" means a uid. Prints a warning if no account has that uid, but one has that name. */
void space_warn_if_name(const char *space);

#endif
