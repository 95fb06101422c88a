/* SPDX-License-Identifier: Apache-2.0 */
/*
 * default-signals COMMAND [ARGUMENT...]: runs COMMAND with the default action for every signal. A shell ignores SIGINT
 * and SIGQUIT in its background commands, and cannot undo that. env(1) can, but only since coreutils 8.31.
 */
#include <err.h>
#include <signal.h>
#include <unistd.h>

int main(int argc, char **argv)
{
	sigset_t none;

	if (argc < 2)
		errx(125, "no command was given");
	for (int number = 1; number < NSIG; number++)
		signal(number, SIG_DFL);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	execvp(argv[1], argv + 1);
	err(127, "%s", argv[1]);
}
