/* SPDX-License-Identifier: Apache-2.0 */
/* restore: takes over the state that the previous keeper left in the fdstore, if this keeper can use it. */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_RESTORE_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_RESTORE_H

#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/keeper/fdstore.h"
#include "tools/paxshmd/spaces/keeper/space_keepers.h"
#include "tools/paxshmd/keeper/state_fds.h"

#define RESTORE_STARTS 5u /* keepers in a row that may fail with one state */

struct succession {
	int lock_fd;
	unsigned starts;             /* keepers in a row, including this one, whose agents have not begun to serve */
	const struct config *config; /* of the previous keeper; static */
};

/* Returns true if the stored state is usable: *ret and *state, except for its configuration, are then filled, and no
 * earlier agent runs. Returns false if nothing is stored, or if it is unusable; then the reason is logged and all
 * descriptors are closed. `state` must be initialised. The stores of spaces go to `spaces` in either case. */
bool restore_state(struct fdstore *store, struct config *config, struct state_fds *state, struct space_keepers *spaces,
		   struct succession *ret);

#endif
