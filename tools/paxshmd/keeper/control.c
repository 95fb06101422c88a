/* SPDX-License-Identifier: Apache-2.0 */
/* control: what tells a keeper to stop or to reload: signals, or the socket to its parent. */
#define _GNU_SOURCE
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "shm/sys.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/keeper/internal.h"

/* Stops this keeper if the parent has sent IPC_END, which means that the space was removed or resized. No later keeper
 * needs the state, and the other hosts stop as well. */
static void take_end_of_generation(struct keeper *k)
{
	struct ipc_message m;

	if (recv(IPC_FD, &m, sizeof(m), MSG_PEEK | MSG_DONTWAIT) != sizeof(m) || m.kind != IPC_END)
		return;
	fdstore_close(&k->store);
	k->stop = k->options.ends_with_cluster = true;
}

void control_take(struct keeper *k)
{
	struct pollfd parent = { .fd = k->options.parent_fd, .events = POLLIN | POLLRDHUP };
	bool obeys_signals = parent.fd < 0;
	struct signalfd_siginfo info;

	if (!obeys_signals && poll(&parent, 1, 0) == 1) {
		k->stop |= parent.revents != POLLIN;
		k->hangup = true;
		if (k->options.space)
			take_end_of_generation(k);
	}
	while (read(k->signal_fd, &info, sizeof(info)) == sizeof(info)) {
		if (obeys_signals && info.ssi_signo == SIGHUP) {
			k->hangup = true;
		} else if (!obeys_signals || (info.ssi_signo != SIGTERM && info.ssi_signo != SIGINT)) {
			log_peer("signals", sys_now_ns(), LOG_INFO, "event=signal.ignored signal=%s pid=%u",
				 log_quote(strsignal((int)info.ssi_signo)), info.ssi_pid);
		} else if (!k->stop) {
			k->stop = true;
			log_line(LOG_NOTICE, "event=keeper.stopping signal=%s", strsignal((int)info.ssi_signo));
		}
	}
}

void control_await(struct keeper *k, int ms)
{
	struct pollfd p = { .fd = k->signal_fd, .events = POLLIN };

	poll(&p, 1, ms);
	control_take(k);
}

int keeper_receive_config(struct config *ret, void *, char *why)
{
	struct ipc_message m;
	int fds[IPC_FDS_MAX];
	unsigned n = 0;

	if (keeper_ipc_receive(IPC_FD, false, &m, fds, &n) <= 0 || n != 1 || config_from_segment(ret, fds[0]))
		return because(why, -EPROTO, "the new configuration did not arrive");
	return 0;
}
