/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_recorder: the part of the site's keeper that writes the ledger of spaces, and starts and stops this host's
 * spaces to match it. spaces/space_batch.h says what the site's agent can rely on.
 *
 *     a record is wanted --its earlier generation has ended--> a child writes --> on disk: the space starts
 *
 * A child process writes, because a disk may hang. Records that arrive meanwhile are written next, in one batch.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_KEEPER_SPACE_RECORDER_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_KEEPER_SPACE_RECORDER_H

#include "tools/paxshmd/spaces/keeper/space_keepers.h"
#include "tools/paxshmd/spaces/space_batch.h"

struct space_recorder {
	struct space_keepers *keepers;
	/* Each in rising order of ids, or NULL. */
	struct space_batch *on_disk;
	struct space_batch *wanted;
	struct space_batch *writing; /* in memory that is shared with the child, which adds what it finds */
	uint64_t complete_for;       /* the value for the next write */
	struct agent_process child;  /* its pidfd is readable when it has ended */
	uint64_t write_at_ns;
	uint64_t pause_ns; /* 0 unless the last write failed */
};

void space_recorder_init(struct space_recorder *r, struct space_keepers *keepers);

/* At the start and after a reload, while the site has no agent: reads the disk, adds the spaces that are to run, and
 * calls space_keepers_configure(). 0; or -errno, explained in why[CONFIG_WHY]. */
int space_recorder_configure(struct space_recorder *r, char *why);

/* In the functions below, `agent` is the socket to the site's agent; -1 if there is none. */
int space_recorder_send(const struct space_recorder *r, int agent); /* sends the ledger to a new agent; 0 or -errno */
/* Takes IPC_SPACE_WANTED, IPC_SPACE_UNWANTED or IPC_RECORD, with its descriptors. False: it is none of them. */
bool space_recorder_take(struct space_recorder *r, const struct ipc_message *m, const int *fds, unsigned n, int agent);
/* Returns when to be called next, unless the child or a space's keeper ends before. */
uint64_t space_recorder_tick(struct space_recorder *r, int agent, uint64_t now_ns);

#endif
