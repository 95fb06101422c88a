/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_frame: the frames by which the agents of a site agree on its spaces (space_ledger.h). They have the wire type
 * AGENT, but go to the ledger and never to the agent's own step function.
 *
 * Pure.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_SPACE_FRAME_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_SPACE_FRAME_H

#include <string.h>

#include "tools/paxshmd/frames.h"
#include "tools/paxshmd/spaces/ledger/space_question.h"

#define SPACE_FRAME_RECORDS 1024u
#define SPACE_RECORD_BYTES 28u
#define SPACE_FRAME_MAX (WIRE_HEADER + 26u + SPACE_FRAME_RECORDS * (SPACE_RECORD_BYTES + 1))

/* What a voter says of itself with each MSG_SPACE_RECORDS. */
struct ledger_status {
	uint64_t list;     /* hash of the current voters and the history; 0 if its configuration has other voters */
	uint64_t in_force; /* hash of the current voters, whatever its configuration has */
	uint64_t ballot;   /* of the last leader that it has followed */
	bool has_ledger;   /* it is a voter, and has these records on disk */
	bool is_complete;  /* all other voters of `list` have sent it all their records */
	bool has_told_all; /* all that it knows is on its disk, and was sent on this link */
};

/*
 * The fields of each kind:
 *
 *	MSG_SPACES_HELLO     none
 *	MSG_SPACE_QUESTION   verdict.question
 *	MSG_SPACE_VERDICT    verdict
 *	MSG_SPACE_RECORDS    status, n, at
 */
struct space_frame {
	enum agent_frame_kind kind;
	struct space_verdict verdict;
	struct ledger_status status;
	uint32_t n;
	struct told_record {
		struct space_record record;
		bool has_era_file;
	} at[SPACE_FRAME_RECORDS];
};

/* Clears all but `at`, which is large. Returns m. */
static inline struct space_frame *space_frame_begin(struct space_frame *m, enum agent_frame_kind kind)
{
	memset(m, 0, offsetof(struct space_frame, at));
	m->kind = kind;
	return m;
}

/* Encodes a whole frame and returns its length. */
size_t space_frame_put(unsigned char frame[SPACE_FRAME_MAX], const struct space_frame *m);

/* Whether a whole frame is one of these, and well formed. If not, *ret is undefined. */
bool space_frame_get(const unsigned char *frame, size_t len, struct space_frame *ret);

#endif
