/* SPDX-License-Identifier: Apache-2.0 */
/*
 * message_wakes: threads that messages wake, each by one futex. A wake-up takes some microseconds, and hundreds may be
 * due at once: so they come after all that locks wait for, and the agent looks for other events between a few of them.
 *
 * Pure: the caller wakes.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_MESSAGE_WAKES_H
#define PAXSHM_TOOLS_PAXSHMD_IO_MESSAGE_WAKES_H

#include <stdbool.h>
#include <stdint.h>

#define MESSAGE_WAKES_MAX 1024u /* a power of two */
#define MESSAGE_WAKES_A_TURN 4u /* some 20 us: a lock request that comes meanwhile does not wait for longer */

struct message_wakes { /* a ring */
	uint32_t put, taken;
	struct message_wake {
		uint16_t slot, place; /* as in ACTION_WAKE_MESSAGE */
	} at[MESSAGE_WAKES_MAX];
};

/* False: there is no room for it. */
bool message_wakes_add(struct message_wakes *w, uint32_t slot, uint32_t place);

/* Those of one turn, the oldest first. True: more are left. */
bool message_wakes_turn(struct message_wakes *w, void (*wake)(void *context, uint32_t slot, uint32_t place),
			void *context);

#endif
