/* SPDX-License-Identifier: Apache-2.0 */
/* succession: takes over what the previous keeper left in the store, if this one can go on with it. */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_SUCCESSION_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_SUCCESSION_H

#include "../common/config.h"
#include "agent_state.h"
#include "store.h"

#define SUCCESSION_STARTS 5u /* keepers in a row that may fail with one state */

struct succession {
	int lock_fd;
	unsigned starts;             /* of keepers whose agents did not come to serve, this one included */
	const struct config *config; /* of the previous keeper; static */
};

/* True: *state, but for its configuration, and *ret are complete, and no earlier agent runs. False: there is nothing, or it cannot be used: then the
 * log says why, and all of it is closed. `state`: initialised. */
bool succession_take(struct store *store, const struct config *config, struct agent_state *state, struct succession *ret);

#endif
