/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of a program that lacks descriptors or memory for a session: it learns why, and occupies no session slot. */
#include "tests/tools/paxshmd/keeper_rig.h"

#include <fcntl.h>

#include "lib/paxshm.h"

static struct keeper_process keeper;

static void begin(void)
{
	make_dir();
	keeper = start_keeper(NULL);
	wait_agent(&keeper);
}

static void end(void)
{
	stop_keeper(&keeper);
	remove_dir();
}

TestSuite(handshake, .init = begin, .fini = end, .timeout = 60);

static int open_it(paxshm_session **ret)
{
	struct paxshm_options options = PAXSHM_INIT(options);

	options.socket = config.socket;
	return paxshm_open(ret, &options);
}

static void expect_no_session_but(paxshm_session *s)
{
	struct paxshm_status st = PAXSHM_INIT(st);

	for (uint64_t until = paxshm_deadline_ms(TIMEOUT_MS); st.sessions != 1; usleep(10000)) {
		cr_assert_eq(paxshm_status(s, 0, &st), 0);
		cr_assert(paxshm_deadline_ms(0) < until, "%u sessions are open", st.sessions);
	}
}

#define FILES 64

Test(handshake, out_of_descriptors)
{
	struct rlimit before, few = { FILES, FILES };
	paxshm_session *watch, *s;
	int taken[FILES], rc = -1;
	unsigned n = 0, left = 0;

	cr_assert_eq(open_it(&watch), 0);
	cr_assert_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
	few.rlim_max = before.rlim_max;
	cr_assert_eq(setrlimit(RLIMIT_NOFILE, &few), 0);
	while (n < FILES && (taken[n] = dup(STDERR_FILENO)) >= 0)
		n++;
	for (; rc && left < n; left++) {
		rc = open_it(&s);
		cr_assert(rc == 0 || rc == -EMFILE, "with %u left: %s (%s)", left, paxshm_strerror(rc), paxshm_open_reason());
		cr_assert(rc == 0 || strstr(paxshm_open_reason(), "open files") || strstr(paxshm_open_reason(), "ulimit -n"), "%s",
			  paxshm_open_reason());
		close(taken[left]);
	}
	cr_expect_eq(rc, 0);
	cr_expect_gt(left, 4);
	cr_assert_eq(paxshm_close(s), 0);
	expect_no_session_but(watch);
	cr_assert_eq(paxshm_close(watch), 0);
}

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__) /* sanitizers exceed any memory limit */
static unsigned long mapped(void)
{
	unsigned long pages = 0;
	FILE *file = fopen("/proc/self/statm", "re");

	cr_assert_eq(fscanf(file, "%lu", &pages), 1);
	fclose(file);
	return pages * (unsigned long)sysconf(_SC_PAGESIZE);
}

Test(handshake, out_of_memory)
{
	struct rlimit before, space;
	paxshm_session *watch, *s;
	unsigned refused = 0;
	int rc = -1;

	cr_assert_eq(open_it(&watch), 0);
	cr_assert_eq(getrlimit(RLIMIT_AS, &before), 0);
	for (unsigned long more = 0; rc; more = more ? 2 * more : 4096) {
		space = (struct rlimit){ mapped() + more, before.rlim_max };
		cr_assert_eq(setrlimit(RLIMIT_AS, &space), 0);
		rc = open_it(&s);
		cr_assert_eq(setrlimit(RLIMIT_AS, &before), 0);
		cr_assert(rc == 0 || rc == -ENOMEM, "%s (%s)", paxshm_strerror(rc), paxshm_open_reason());
		refused += rc != 0;
	}
	cr_expect_gt(refused, 3);
	cr_assert_eq(paxshm_close(s), 0);
	expect_no_session_but(watch);
	cr_assert_eq(paxshm_close(watch), 0);
}
#endif
