/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <signal.h>

#include "tools/paxctl/common/signals.h"

static bool is_ignored(int sig)
{
	struct sigaction action;

	cr_assert_eq(sigaction(sig, NULL, &action), 0);
	return action.sa_handler == SIG_IGN;
}

Test(signals, a_command_gets_the_actions_that_paxctl_inherited)
{
	signal(SIGUSR1, SIG_DFL);
	signal(SIGUSR2, SIG_IGN);
	signals_ignore_warnings();
	cr_expect(is_ignored(SIGUSR1) && is_ignored(SIGXCPU));
	/* Under the AddressSanitizer of GCC 16, sigaction() reports the default action for the last signal. */
	cr_expect_eq(raise(SIGRTMAX), 0);
	cr_expect_not(is_ignored(SIGTERM) || is_ignored(SIGALRM));
	signals_restore();
	cr_expect_not(is_ignored(SIGUSR1));
	cr_expect(is_ignored(SIGUSR2));
}

Test(signals, a_command_in_the_background_gets_default_actions)
{
	signal(SIGINT, SIG_IGN);
	signal(SIGUSR2, SIG_IGN);
	signals_ignore_warnings();
	signals_forget_caller();
	cr_expect(is_ignored(SIGUSR1) && is_ignored(SIGUSR2));
	signals_restore();
	cr_expect_not(is_ignored(SIGINT) || is_ignored(SIGUSR1) || is_ignored(SIGUSR2));
}
