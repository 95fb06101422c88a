/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of which paxctl the library runs, and that it inherits no state. name_ensure_test.c tests its arguments. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/names/name_start.h"
#include "tests/lib/two_sessions.h"

TestSuite(name_start, .init = start, .fini = stop, .timeout = 30);

static char folder[] = "/tmp/paxshm-start-XXXXXX", file[64];

/* Writes a fake paxctl, which reports success if the shell command `test` succeeds. */
static void write_paxctl(const char *test)
{
	char text[512];

	cr_assert(mkdtemp(folder));
	snprintf(file, sizeof(file), "%s/paxctl", folder);
	int fd = open(file, O_CREAT | O_WRONLY | O_CLOEXEC, 0700);
	int len = snprintf(text, sizeof(text), "#!/bin/sh\nif %s; then printf '\\0\\0\\0\\0\\0\\0\\0\\0' >&3; fi\n",
			   test);
	cr_assert_eq(write(fd, text, (size_t)len), len);
	close(fd);
}

static int run(void)
{
	static char *argv[] = { "server", NULL };
	const struct paxshm_child child = { .size = sizeof(child), .argv = argv };
	struct paxshm_name n;
	struct name_start s;

	cr_assert_eq(paxshm_name_init(&n, "n", 1, &child), 0);
	int rc = name_start_begin(&s, ours, &n, NEVER);
	rc = rc ? rc : name_start_await(&s, (struct wait_limit){ .deadline_ns = NEVER });
	unlink(file);
	rmdir(folder);
	return rc;
}

Test(name_start, paxctl_is_found_in_path)
{
	char path[128];

	write_paxctl("true");
	snprintf(path, sizeof(path), "%s:/usr/bin:/bin", folder);
	unsetenv("PAXSHM_PAXCTL");
	setenv("PATH", path, 1);
	cr_expect_eq(run(), 0);
}

/* The pipe for paxctl's report must not get descriptors 0 and 1. If no others are free, the start fails. */
Test(name_start, only_standard_descriptors_are_free)
{
	struct rlimit before;

	write_paxctl("true");
	setenv("PAXSHM_PAXCTL", file, 1);
	close(STDIN_FILENO);
	close(STDOUT_FILENO);
	cr_assert_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
	int lowest_free = fcntl(STDERR_FILENO, F_DUPFD, 4);

	close(lowest_free);
	cr_assert_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ lowest_free, before.rlim_max }), 0);
	while (fcntl(STDERR_FILENO, F_DUPFD, 3) >= 0)
		;
	int rc = run();

	cr_assert_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
	cr_expect_eq(rc, -EMFILE);
}

/* The program must not inherit ignored or blocked signals, or they could not terminate it. The script checks that
 * through grep, because a shell blocks signals itself while it waits. */
Test(name_start, signals_and_input_are_those_of_a_new_program)
{
	sigset_t all;

	write_paxctl("grep -q 'SigBlk:.0*$' /proc/self/status && grep -q 'SigIgn:.*0000000$' /proc/self/status && [ "
		     "\"$(readlink /proc/self/fd/0)\" = /dev/null ]");
	setenv("PAXSHM_PAXCTL", file, 1);
	signal(SIGPIPE, SIG_IGN);
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, NULL);
	cr_expect_eq(run(), 0);
}
