/* SPDX-License-Identifier: Apache-2.0 */
/*
 * voter_address: two messages by which a host learns the address of a voter that its own file does not name. Without
 * them a host with an old file could not renew its lease while such a voter leads. An observer learns the address of
 * another observer in the same way, from the leader, to which each observer tells its own.
 *
 * They are AGENT frames, but the agent knows no addresses, and never gets them.
 *
 * Pure. Used by: peer_list.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_VOTER_ADDRESS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_VOTER_ADDRESS_H

#include "net/address.h"
#include "tools/paxshmd/frames.h"

#define VOTER_ADDRESS_BODY_MAX (3u + ADDRESSES_MAX * 19u)
#define VOTER_ADDRESS_FRAME_MAX (WIRE_HEADER + VOTER_ADDRESS_BODY_MAX)

struct voter_address {
	enum agent_frame_kind kind; /* FRAME_FOR_PEER_LIST */
	uint16_t host;
	union address addresses[ADDRESSES_MAX]; /* of MSG_ADDRESS */
};

/* Encodes a whole frame and returns its length. An address that is valid only with an interface of this machine is left
 * out. */
size_t voter_address_put(unsigned char frame[VOTER_ADDRESS_FRAME_MAX], const struct voter_address *m);

/* Whether a whole frame is one of the two messages, and well formed. If not, *ret is undefined. */
bool voter_address_get(const unsigned char *frame, size_t len, struct voter_address *ret);

#endif
