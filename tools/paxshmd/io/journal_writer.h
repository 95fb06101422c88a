/* SPDX-License-Identifier: Apache-2.0 */
/*
 * journal_writer: keeps the journal of a pool's voter (pool/README.md).
 *
 * This is the only agent that waits for a file system. It has no programs, and may send nothing meanwhile, so a child
 * that wrote for it would only add a delay.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_JOURNAL_WRITER_H
#define PAXSHM_TOOLS_PAXSHMD_IO_JOURNAL_WRITER_H

#include "tools/paxshmd/agent.h"
#include "tools/paxshmd/disk/journal_format.h"
#include "tools/paxshmd/common/journal_link.h"

struct journal_writer {
	int link_fd;                /* 0: this agent has no journal */
	struct journal_grant grant; /* the last grant that was received */
	struct journal_batch batch; /* its offset is the size of the file; 0: there is none yet */
	int fd;
	uint64_t full_offset; /* at this size a new journal begins */
	uint64_t slot;        /* the last slot on disk */
	uint64_t retry_ns;    /* while the disk is full: when to try a new journal; otherwise 0 */
	bool drops_frames;    /* the last step has found the disk full, so its frames must not be sent */
};

/* Both return false if the agent must end without another action. The owner has been told why. */

/* Restores the previous voter's state from its journal. Call it before the first step of new agent state. */
bool journal_writer_begin(struct journal_writer *w, struct agent *a);

/* Writes a step to the journal; call it between the step and its actions. It returns when the step is on disk and the
 * limit is valid, so that no successor can have read the journal yet. On a full disk it only awaits the limit. */
bool journal_writer_commit(struct journal_writer *w, struct agent *a);

/* Writes what the agent's last step has changed. */
void journal_writer_end(struct journal_writer *w, struct agent *a);

#endif
