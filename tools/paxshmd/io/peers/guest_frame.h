/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest_frame: the frames of open membership (guests.h). They are AGENT frames, which the agent itself never gets.
 *
 * Pure. Used by: guests, and a host that asks for an id.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_GUEST_FRAME_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_GUEST_FRAME_H

#include "net/wire.h"
#include "shm/layout.h"

#define GUEST_FRAME_MAX (WIRE_HEADER + 12u + NAME_BYTES)
#define GUEST_NO_ID_FREE HOSTS_MAX /* `host` of MSG_ID */

/* Above those of enum voter_address_kind. */
enum guest_frame_kind {
	MSG_ID_WANTED = 130, /* ticket, name: a query of a host that wants to join under this name */
	MSG_ID,              /* host, name: back. Host 0: this voter does not lead */
	MSG_HOST_NAME,       /* host, name: from a guest about itself, and from a voter about any guest */
	MSG_ID_RETURNED,     /* a guest stops, and will not use its id again */
};

struct guest_frame {
	enum guest_frame_kind kind;
	uint16_t host;
	uint64_t ticket; /* random: a repeated query gets the same id */
	char name[NAME_BYTES];
};

/* Encodes a whole frame and returns its length. */
size_t guest_frame_put(unsigned char frame[GUEST_FRAME_MAX], const struct guest_frame *m);

/* Whether a whole frame is one of these, and well formed. If not, *ret is undefined. */
bool guest_frame_get(const unsigned char *frame, size_t len, struct guest_frame *ret);

#endif
