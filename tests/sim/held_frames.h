/* SPDX-License-Identifier: Apache-2.0 */
/* held_frames: checks of the frames that agents hold back in the queues of their links, to batch them. */
#ifndef PAXSHM_TESTS_SIM_HELD_FRAMES_H
#define PAXSHM_TESTS_SIM_HELD_FRAMES_H

#include "tests/sim/network.h"

struct sim_held {
	uint64_t ballot; /* the ballot in which all hosts were up to date; 0: a frame may have been lost since */
	uint64_t read_index[SIM_HOSTS + 1]; /* [host]: the slot for which its last linearizable read must wait */
};

void held_note_frame(struct sim *s, uint16_t to, const void *bytes, size_t len);
void held_disturb(struct sim *s); /* notes a fault that can leave a host behind, and pauses the check */
void held_check_bound(struct sim *s, const struct host *h); /* fails if `h` has held a frame for over 1 ms */
void held_check_rest(struct sim *s);                        /* fails if an idle cluster waits for a held frame */

#endif
