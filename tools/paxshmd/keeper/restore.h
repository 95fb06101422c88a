/* SPDX-License-Identifier: Apache-2.0 */
/* restore: takes over what the previous keeper left in the fdstore, if this one can go on with it. */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_RESTORE_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_RESTORE_H

#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/keeper/fdstore.h"
#include "tools/paxshmd/spaces/keeper/space_keepers.h"
#include "tools/paxshmd/keeper/state_fds.h"

#define RESTORE_STARTS 5u /* keepers in a row that may fail with one state */

struct succession {
	int lock_fd;
	unsigned starts;             /* of keepers whose agents did not come to serve, this one included */
	const struct config *config; /* of the previous keeper; static */
};

/* True: *state, but for its configuration, and *ret are complete, and no earlier agent runs. False: there is nothing,
 * or it cannot be used: then the log says why, and all of it is closed. `state`: initialised. What spaces have
 * left goes to `spaces` in either case. */
bool restore_state(struct fdstore *store, struct config *config, struct state_fds *state, struct space_keepers *spaces,
		   struct succession *ret);

#endif
