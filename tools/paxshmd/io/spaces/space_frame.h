/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_frame: the frames by which the agents of a site start a space (space_start.h). They are AGENT frames, which
 * the agent itself never gets, and which earlier builds ignore.
 *
 * Pure.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_FRAME_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_FRAME_H

#include "net/wire.h"
#include "tools/paxshmd/io/spaces/space_question.h"

#define SPACE_FRAME_SIZE (WIRE_HEADER + 16u)

/* Above those of enum guest_frame_kind. */
enum space_frame_kind {
	MSG_SPACE_WANTED = 136, /* space: to the voters: a program of this host asks for it */
	MSG_SPACE,              /* answer, host, locks, space: back; or unasked, between voters */
	MSG_SPACES_TOLD,        /* voters: between voters, on a new link: I have told you all my spaces */
};

struct space_frame {
	enum space_frame_kind kind;
	enum space_answer answer;
	uint16_t host;
	uint32_t locks; /* with SPACE_EXISTS and SPACE_NEW: what the space was founded with */
	union {
		uint64_t space;
		uint64_t voters; /* a hash of those in the sender's configuration */
	};
};

void space_frame_put(unsigned char frame[SPACE_FRAME_SIZE], const struct space_frame *m);

/* Whether a whole frame is one of these, and well formed. If not, *ret is undefined. */
bool space_frame_get(const unsigned char *frame, size_t len, struct space_frame *ret);

#endif
