/* SPDX-License-Identifier: Apache-2.0 */
/*
 * answers: the results of the ADD commands of a pool's guests. A guest that has missed a voter's slots catches up by a
 * snapshot, which does not contain the counter value that an ADD returned. So the voter keeps each guest's last
 * results, also in its journal, and sends them ahead of the snapshot. A guest sends an ADD only if it is among its
 * ANSWERS oldest unapplied commands, so no result is overwritten before the guest has it.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_POOL_ANSWERS_H
#define PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_POOL_ANSWERS_H

#include "shm/state/apply.h"
#include "tools/paxshmd/agent.h"

#define ANSWERS 16u

struct answer { /* as the journal stores it */
	uint64_t host;
	uint64_t number_and_error; /* the command's number times 256, plus its errno; 0: this entry is unused */
	int64_t before;
};

/* Stores one result. Only the voter may call this; it does so when it restores its journal. */
void answers_keep(struct agent *a, const struct answer *answer);

/* These three do nothing on any host but the pool's voter. */
void answers_note(struct agent *a, const struct command *c, const struct effects *e);
bool answers_may_be_needed(const struct agent *a, uint16_t host);
void send_answers(struct agent *a, uint16_t to);

#endif
