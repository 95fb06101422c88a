/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest_frame: the frames of open membership (guests.h). They travel as AGENT frames, but are handled before they reach
 * the pure agent.
 *
 * Pure. Used by: guests, and a host that asks for an id.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_GUEST_FRAME_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_GUEST_FRAME_H

#include <stdio.h>

#include "shm/guest_label.h"
#include "shm/layout.h"
#include "tools/paxshmd/frames.h"

#define GUEST_NO_FILES 1u /* `ticket` of MSG_ID without an id: the voter lacks descriptors */
#define GUEST_FRAME_MAX (WIRE_HEADER + 12u + NAME_BYTES + GUEST_LABEL_BYTES)
#define GUEST_NO_ID_FREE HOSTS_MAX /* `host` of MSG_ID */
#define GUEST_CAN_WAIT 1u          /* `host` of MSG_ID_WANTED: this host needs no spare id (host_ids.h) */

struct guest_frame {
	enum agent_frame_kind kind; /* FRAME_FOR_GUESTS */
	uint16_t host;              /* of MSG_HOST_NAME and MSG_ID, where 0 says that this voter does not lead */
	uint64_t ticket;            /* of MSG_ID_WANTED, random: a repeated query gets the same id */
	char name[NAME_BYTES];
	struct guest_label label; /* of MSG_HOST_NAME, whose name is empty if the voter knows only this */
};

/* Writes the name of a guest whose node's own name is taken. */
static inline void guest_name_with_id(char ret[NAME_BYTES], const char *node, uint16_t id)
{
	snprintf(ret, NAME_BYTES, "%.*s+%u", (int)(NAME_BYTES - sizeof("+65535")), node, id);
}

/* Encodes a whole frame and returns its length. */
size_t guest_frame_put(unsigned char frame[GUEST_FRAME_MAX], const struct guest_frame *m);

/* Whether a whole frame is one of these, and well formed. If not, *ret is undefined. */
bool guest_frame_get(const unsigned char *frame, size_t len, struct guest_frame *ret);

#endif
