/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/keeper_link.h"

#include <errno.h>

#include "lib/base/base.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/log.h"

#define LEAVE_NS NS_PER_S
#define PAUSE_NS (200 * NS_PER_MS) /* several round trips to the leader */

void keeper_link_exit(struct keeper_link *k, int status)
{
	k->exits = true;
	k->exit_status = status;
}

void keeper_link_send(struct keeper_link *k, const struct ipc_message *m, const int *fds, unsigned n)
{
	if (!k->exits && keeper_ipc_send(IPC_FD, m, fds, n))
		keeper_link_exit(k, 0);
}

bool keeper_link_receive(struct keeper_link *k, struct ipc_message *ret, int fds[IPC_FDS_MAX], unsigned *ret_n)
{
	int rc;

	while ((rc = keeper_ipc_receive(IPC_FD, false, ret, fds, ret_n)) > 0) {
		if (ret->kind == IPC_LEAVE) {
			k->leave_until_ns = sys_now_ns() + LEAVE_NS;
		} else if (ret->kind == IPC_PAUSE) {
			k->leave_until_ns = sys_now_ns() + PAUSE_NS;
			k->pauses = true;
		} else if (ret->kind == IPC_END) {
			keeper_link_exit(k, 0);
		} else {
			return true;
		}
	}
	if (rc != -EAGAIN && !k->exits) {
		log_line(LOG_ERR, "event=agent.orphaned text=\"the keeper has ended, so the agent exits\"");
		keeper_link_exit(k, 1);
	}
	return false;
}
