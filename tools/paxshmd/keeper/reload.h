/* SPDX-License-Identifier: Apache-2.0 */
/* reload: paxshmd --reload. SIGHUP has no result, so this waits until the keeper has written one (config_state.h). */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_RELOAD_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_RELOAD_H

#include <sys/types.h>

#include "tools/paxshmd/config/config.h"

/* Sends SIGHUP to the keeper and waits for the result. Returns 0 if the reload succeeded, or -errno, explained in
 * why[CONFIG_WHY]. `c` is NULL if the file has an error that `why` already describes. The keeper gets the signal even
 * then, so that its log and the status show the error. */
int reload_keeper(pid_t keeper, const struct config *c, char *why);

#endif
