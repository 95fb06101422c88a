/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/common/cancel_timer.h"

#include <sys/time.h>

#include "lib/base/base.h"

static paxshm_session *session;

static void cancel(int)
{
	paxshm_cancel(session);
}

/* The timer repeats, because a cancel does not affect a call that begins later. */
void cancel_timer_start(struct cancel_timer *t, paxshm_session *s, uint64_t deadline_ns)
{
	uint64_t now_ns = paxshm_deadline_ms(0), left_ms = (MAX(deadline_ns, now_ns) - now_ns) / NS_PER_MS + 1;
	struct itimerval timer = { .it_interval = { 0, 1000 },
				   .it_value = { (time_t)(left_ms / 1000), (suseconds_t)(left_ms % 1000 * 1000) } };
	sigset_t alarm_only;

	session = s;
	sigemptyset(&alarm_only);
	sigaddset(&alarm_only, SIGALRM);
	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = cancel }, &t->action);
	if (deadline_ns)
		setitimer(ITIMER_REAL, &timer, NULL);
	sigprocmask(SIG_UNBLOCK, &alarm_only, &t->mask);
}

void cancel_timer_stop(const struct cancel_timer *t)
{
	setitimer(ITIMER_REAL, &(struct itimerval){ 0 }, NULL);
	sigprocmask(SIG_SETMASK, &t->mask, NULL);
	sigaction(SIGALRM, &t->action, NULL);
}
