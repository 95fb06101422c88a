/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/background.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/process/fork.h"

struct message {
	struct background_report report;
	bool is_last;
};

static void send_message(const struct message *m)
{
	send(BACKGROUND_FD, m, sizeof(*m), MSG_NOSIGNAL | MSG_DONTWAIT);
}

int background_start(struct background *b, int death_signal, int input_fd, background_work *work, void *context,
		     char *why)
{
	ASSERT(!b->pid);
	pid_t pid = fork_with_socket(death_signal, SOCK_SEQPACKET, &b->fd);
	int fds[] = { input_fd, FD_NULL, FD_NULL, [BACKGROUND_FD] = b->fd };

	if (pid < 0)
		return because(why, pid, "cannot start a process for the pool's voter: %s", strerror(-pid));
	b->pid = pid;
	if (pid)
		return 0;
	struct message last = { .is_last = true };

	if (!fork_keep_fds(fds, ARRAY_LEN(fds)))
		_exit(EXIT_FAILURE);
	last.report.result = work(context, last.report.why);
	send_message(&last);
	_exit(EXIT_SUCCESS);
}

void background_tell(const char *text)
{
	struct message m = { 0 };

	snprintf(m.report.why, sizeof(m.report.why), "%s", text);
	send_message(&m);
}

bool background_poll(struct background *b, struct background_report *ret)
{
	struct message m = { .report.result = -EINTR, .is_last = true };

	if (!b->pid || (recv(b->fd, &m, sizeof(m), MSG_DONTWAIT) < 0 && errno == EAGAIN))
		return false;
	if (m.is_last)
		background_stop(b);
	*ret = m.report;
	return true;
}

void background_stop(struct background *b)
{
	if (!b->pid)
		return;
	shutdown(b->fd, SHUT_WR);
	waitpid(b->pid, NULL, 0);
	close(b->fd);
	b->pid = 0;
}
