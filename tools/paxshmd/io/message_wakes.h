/* SPDX-License-Identifier: Apache-2.0 */
/*
 * message_wakes: a queue of the threads that must be woken for a message, each by a futex call. A wake-up takes some
 * microseconds, and hundreds may be due at once. So the agent does all work for locks first, and wakes only a few
 * threads in each turn.
 *
 * Pure: the caller supplies the function that wakes.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_MESSAGE_WAKES_H
#define PAXSHM_TOOLS_PAXSHMD_IO_MESSAGE_WAKES_H

#include <stdint.h>

#define MESSAGE_WAKES_MAX 1024u /* a power of two */
#define MESSAGE_WAKES_A_TURN 4u /* some 20 us: a lock request that comes meanwhile does not wait for longer */

struct message_wakes { /* a ring */
	uint32_t put, taken;
	struct message_wake {
		uint16_t slot, place; /* as in ACTION_WAKE_MESSAGE */
	} at[MESSAGE_WAKES_MAX];
};

/* Queues a wake-up. Returns false if the queue is full. */
bool message_wakes_add(struct message_wakes *w, uint32_t slot, uint32_t place);

/* Performs the wake-ups of one turn, the oldest first. Returns true if more are left. */
bool message_wakes_turn(struct message_wakes *w, void (*wake)(void *context, uint32_t slot, uint32_t place),
			void *context);

#endif
