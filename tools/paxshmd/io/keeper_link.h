/* SPDX-License-Identifier: Apache-2.0 */
/* keeper_link: messages between a serving agent and its keeper, and the exit status on which the keeper acts. */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_KEEPER_LINK_H
#define PAXSHM_TOOLS_PAXSHMD_IO_KEEPER_LINK_H

#include "tools/paxshmd/common/keeper_ipc.h"

struct keeper_link {
	bool exits; /* the process does nothing more, and exits with `exit_status` */
	int exit_status;
	uint64_t leave_until_ns; /* the deadline by which this host must have stopped; 0: it is not stopping */
	bool pauses;             /* it stops, but keeps its state for the next keeper */
};

void keeper_link_exit(struct keeper_link *k, int status);
/* Sends a message to the keeper. If that fails, the agent exits. */
void keeper_link_send(struct keeper_link *k, const struct ipc_message *m, const int *fds, unsigned n);
/* Receives from the keeper, and handles END, LEAVE and PAUSE itself. Returns true with any other message, whose
 * descriptors the caller then owns, or false if no message is left. */
bool keeper_link_receive(struct keeper_link *k, struct ipc_message *ret, int fds[IPC_FDS_MAX], unsigned *ret_n);

#endif
