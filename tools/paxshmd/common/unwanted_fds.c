/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/common/unwanted_fds.h"

#include <errno.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "shm/sys.h"

#define FIRST_SIGNAL_US 50
#define NEXT_SIGNAL_US 1000 /* the timer repeats, in case the first signal came before the wait began */
/* One system call discards up to so many messages. The kernel releases their files when that call returns, so one
 * signal ends the waits for all of them. */
#define BATCH_MAX 256u

/* The handling of SIGALRM is saved and restored, because paxshmd otherwise blocks or ignores it: see
 * program_warning_signals(). */
struct saved_alarm {
	struct sigaction action;
	sigset_t mask;
};

static void on_alarm(int)
{
}

static void start_timer(struct saved_alarm *ret)
{
	const struct itimerval timer = { .it_value.tv_usec = FIRST_SIGNAL_US, .it_interval.tv_usec = NEXT_SIGNAL_US };
	sigset_t alarm;

	sigemptyset(&alarm);
	sigaddset(&alarm, SIGALRM);
	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = on_alarm, .sa_flags = SA_RESTART }, &ret->action);
	sigprocmask(SIG_UNBLOCK, &alarm, &ret->mask);
	setitimer(ITIMER_REAL, &timer, NULL);
}

static void stop_timer(const struct saved_alarm *saved)
{
	setitimer(ITIMER_REAL, &(struct itimerval){ 0 }, NULL);
	sigprocmask(SIG_SETMASK, &saved->mask, NULL);
	sigaction(SIGALRM, &saved->action, NULL);
}

ssize_t unwanted_fds_recv(int socket, void *bytes, size_t cap)
{
	struct saved_alarm saved;

	start_timer(&saved);
	ssize_t len = sys_recv_fds(socket, bytes, cap, NULL, 0, NULL, MSG_DONTWAIT);

	stop_timer(&saved);
	return len;
}

/* Returns whether more may follow. A peer that has closed its end with unread messages causes one ECONNRESET. */
static bool discard(int socket, unsigned max)
{
	static struct mmsghdr messages[BATCH_MAX];
	int n = recvmmsg(socket, messages, max, MSG_DONTWAIT, NULL);

	return n > 0 ? messages[n - 1].msg_hdr.msg_flags & MSG_CTRUNC : n < 0 && errno == ECONNRESET;
}

/* SO_PASSCRED is set in order to tell an empty message from the end of the input. Both have length 0, but with that
 * option every message has control data, and so gets MSG_CTRUNC. */
void unwanted_fds_drain(int socket)
{
	struct saved_alarm saved;

	if (shutdown(socket, SHUT_RD) || setsockopt(socket, SOL_SOCKET, SO_PASSCRED, &(int){ 1 }, sizeof(int)))
		return;
	start_timer(&saved);
	for (unsigned max = 1; discard(socket, max); max = BATCH_MAX) /* most connections have nothing unread */
		;
	stop_timer(&saved);
}
