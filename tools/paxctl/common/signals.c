/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/common/signals.h"

#include <signal.h>
#include <stddef.h>
#include <unistd.h>

#include "lib/base/base.h"

static bool had_default[NSIG];

/* Returns whether paxctl ignores this signal (signals.h). SIGALRM is excluded, because a caller may have set an alarm
 * before exec as a time limit. */
static bool is_warning(int sig)
{
	switch (sig) {
	case SIGUSR1:
	case SIGUSR2:
	case SIGXCPU:
	case SIGVTALRM:
	case SIGPROF:
	case SIGIO:
	case SIGPWR: return true;
	default: return sig >= SIGRTMIN && sig <= SIGRTMAX;
	}
}

void signals_ignore_warnings(void)
{
	struct sigaction old;

	for (int sig = 1; sig < NSIG; sig++) {
		had_default[sig] = is_warning(sig) && sigaction(sig, NULL, &old) == 0 && old.sa_handler == SIG_DFL;
		if (had_default[sig])
			signal(sig, SIG_IGN);
	}
}

/* Raises the signal again, with its default action. That kills a forked child, which inherits this handler. Process 1
 * survives it, and exits with the status that a shell would report. */
static void end_by(int sig)
{
	raise(sig);
	_exit(128 + sig);
}

void signals_end_first_process(void)
{
	static const int ending[] = { SIGHUP, SIGINT, SIGQUIT, SIGPIPE, SIGALRM, SIGTERM };
	const struct sigaction end = { .sa_handler = end_by, .sa_flags = (int)(SA_RESETHAND | SA_NODEFER) };
	struct sigaction old;

	if (getpid() != 1)
		return;
	for (size_t i = 0; i < ARRAY_LEN(ending); i++)
		if (sigaction(ending[i], NULL, &old) == 0 && old.sa_handler == SIG_DFL)
			sigaction(ending[i], &end, NULL);
}

void signals_restore(void)
{
	for (int sig = 1; sig < NSIG; sig++)
		if (had_default[sig])
			signal(sig, SIG_DFL);
}

void signals_forget_caller(void)
{
	sigset_t none;

	for (int sig = 1; sig < NSIG; sig++) {
		had_default[sig] = is_warning(sig);
		signal(sig, had_default[sig] ? SIG_IGN : SIG_DFL);
	}
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
}

bool signals_has_sigterm(void)
{
	sigset_t pending;

	return sigpending(&pending) == 0 && sigismember(&pending, SIGTERM);
}
