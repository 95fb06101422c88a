/* SPDX-License-Identifier: Apache-2.0 */
/* held_frames: what must hold of the frames that agents leave in the queues of their links. */
#ifndef PAXSHM_TESTS_SIM_HELD_FRAMES_H
#define PAXSHM_TESTS_SIM_HELD_FRAMES_H

#include "tests/sim/network.h"

struct sim_held {
	uint64_t ballot; /* all hosts were up to date under this leader, and nothing was lost since; 0: something was */
	uint64_t read_index[SIM_HOSTS + 1]; /* [host]: the slot that its last linearizable read was told to wait for */
};

void held_note_frame(struct sim *s, uint16_t to, const void *bytes, size_t len);
void held_disturb(struct sim *s); /* a host may lack something for another reason than a held frame */
void held_check_bound(struct sim *s, const struct host *h); /* after the actions of a step */
void held_check_rest(struct sim *s);                        /* when an agent goes to sleep */

#endif
