/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_question: what a host can ask the voters of its site about a space, and what their leader answers. The numbers
 * are those of the frames (space_frame.h).
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_SPACE_QUESTION_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_SPACE_QUESTION_H

#include "tools/paxshmd/spaces/space_record.h"

enum space_question_kind {
	SPACE_ASK_CREATE, /* start it on this host; create it if it does not exist */
	SPACE_ASK_LOOK,   /* start it on this host if it exists; else SPACE_NONE, or SPACE_FULL */
	SPACE_ASK_RECORD, /* start nothing: SPACE_EXISTS with the record, or SPACE_NONE */
	SPACE_ASK_CHANGE, /* remove or resize it: SPACE_PENDING until SPACE_DONE, or a refusal */
	SPACE_QUESTION_KINDS
};

struct space_question {
	enum space_question_kind kind;
	uint64_t space;
	/* Only with SPACE_ASK_CHANGE. The generation makes it safe to repeat the question. */
	uint32_t generation; /* of the record to replace */
	uint32_t locks;      /* the new size; 0: remove the space */
};

enum space_answer {
	SPACE_UNANSWERED,
	SPACE_EXISTS,
	SPACE_ANSWER_RETIRED,
	SPACE_FULL,          /* the site has reached its limit on spaces */
	SPACE_UNDECLARED,    /* the configuration of `host` lacks it, or closes it */
	SPACE_VOTER_AWAY,    /* too few voters are connected; `host` is one that is not */
	SPACE_VOTER_WITHOUT, /* the voter `host` is needed and has no spaces, or no ledger */
	SPACE_VOTERS_DIFFER, /* the configuration of `host` has other voters than the current ones */
	SPACE_NONE,          /* it was never created, or it is removed */
	SPACE_PENDING,       /* the voters are writing their records: ask again */
	SPACE_DONE,          /* a majority of the voters has the change on disk */
	SPACE_OUTDATED,      /* another change has replaced that generation */
	SPACE_TOO_LARGE,     /* the leader `host` cannot allocate a space with `record.locks`; nothing was recorded */
	SPACE_LEDGER_FULL,   /* the site has had as many spaces as the voters can record */
	SPACE_ANSWERS
};

struct space_verdict {
	struct space_question question;
	enum space_answer answer;
	uint16_t host;
	struct space_record record; /* the leader's; generation 0: it has none */
};

#endif
