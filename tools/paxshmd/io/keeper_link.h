/* SPDX-License-Identifier: Apache-2.0 */
/* keeper_link: messages between a serving agent and its keeper, and the exit status on which the keeper acts. */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_KEEPER_LINK_H
#define PAXSHM_TOOLS_PAXSHMD_IO_KEEPER_LINK_H

#include "tools/paxshmd/common/keeper_ipc.h"

struct keeper_link {
	bool exits; /* the process does nothing more, and ends with: */
	int exit_status;
	uint64_t leave_until_ns; /* this host stops, and may take until then; 0: it does not stop */
	bool pauses;             /* its state stays */
};

void keeper_link_exit(struct keeper_link *k, int status);
/* An agent without a keeper ends. */
void keeper_link_send(struct keeper_link *k, const struct ipc_message *m, const int *fds, unsigned n);
/* Obeys orders to end. Returns true with another message, whose descriptors the caller owns; false: no more is
 * there. */
bool keeper_link_receive(struct keeper_link *k, struct ipc_message *ret, int fds[IPC_FDS_MAX], unsigned *ret_n);

#endif
