/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/message_wakes.h"

bool message_wakes_add(struct message_wakes *w, uint32_t slot, uint32_t place)
{
	if (w->put - w->taken == MESSAGE_WAKES_MAX)
		return false;
	w->at[w->put++ % MESSAGE_WAKES_MAX] = (struct message_wake){ (uint16_t)slot, (uint16_t)place };
	return true;
}

bool message_wakes_turn(struct message_wakes *w, void (*wake)(void *context, uint32_t slot, uint32_t place),
			void *context)
{
	for (unsigned n = 0; n < MESSAGE_WAKES_A_TURN && w->taken != w->put; n++) {
		struct message_wake next = w->at[w->taken++ % MESSAGE_WAKES_MAX];

		wake(context, next.slot, next.place);
	}
	return w->taken != w->put;
}
