/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a keeper leaks no descriptor and no entry of its process list while many sessions come and go. */
#define _GNU_SOURCE
#include "tests/tools/paxshmd/keeper_rig.h"

#include <dirent.h>
#include <fcntl.h>

#include "lib/base/base.h"
#include "lib/paxshm.h"
#include "tools/paxshmd/common/process_list.h"

TestSuite(session_fds, .init = make_dir, .fini = remove_dir, .timeout = 60);

static unsigned count_descriptors(pid_t pid)
{
	char path[40];
	unsigned n = 0;
	DIR *fds;

	snprintf(path, sizeof(path), "/proc/%d/fd", (int)pid);
	fds = opendir(path);
	cr_assert_not_null(fds);
	while (readdir(fds))
		n++;
	closedir(fds);
	return n;
}

static void await_descriptors(pid_t keeper, unsigned wanted)
{
	uint64_t until_ns = sys_now_ns() + TIMEOUT_MS * NS_PER_MS;

	while (count_descriptors(keeper) != wanted) {
		cr_assert_lt(sys_now_ns(), until_ns, "%u descriptors, not %u", count_descriptors(keeper), wanted);
		usleep(200);
	}
}

static void expect_empty_list(void)
{
	char path[CONFIG_PATH];
	uint64_t word;
	off_t at = PROCESS_LIST_AT;
	int fd;

	snprintf(path, sizeof(path), "%s.lock", config.socket);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	for (; pread(fd, &word, sizeof(word), at) == sizeof(word); at += (off_t)sizeof(word))
		cr_assert_eq(word, 0);
	cr_expect_gt(at, PROCESS_LIST_AT);
	cr_expect_leq(at, PROCESS_LIST_AT + (off_t)(config.sessions + 1) * IPC_PIDFDS * 16);
	close(fd);
}

enum ending { CLOSES, EXITS, IS_KILLED, IS_KILLED_WITH_THE_AGENT };

static void pass_sessions_through(enum ending ending)
{
	struct keeper_process k;
	unsigned before;
	pid_t agent;

	config.sessions = 4;
	k = start_keeper(NULL);
	agent = wait_agent(&k);
	before = count_descriptors(k.pid);
	for (unsigned i = 1; i <= 10 * config.sessions; i++) {
		struct paxshm_options options = { .size = sizeof(options), .socket = config.socket };
		paxshm_session *session = NULL;
		int control = -1;
		pid_t pid = 0;

		if (ending == CLOSES)
			cr_assert_eq(paxshm_open(&session, &options), 0);
		else
			pid = client_process(&control);
		await_descriptors(k.pid, before + 3); /* the keeper may get the session's descriptors late */
		if (ending == CLOSES) {
			paxshm_close(session);
		} else if (ending == EXITS) {
			let_go(pid, control);
		} else {
			bool with_agent =
				ending == IS_KILLED_WITH_THE_AGENT && i % 10 == 0; /* 5 deaths reset the state */

			if (with_agent)
				kill(agent, SIGKILL);
			kill(pid, SIGKILL);
			end_of(pid);
			close(control);
			agent = with_agent ? wait_agent(&k) : agent;
		}
		await_descriptors(k.pid, before);
	}
	expect_empty_list();
	cr_assert_eq(stop_keeper(&k), 0);
}

Test(session_fds, of_programs_that_close_their_session)
{
	pass_sessions_through(CLOSES);
}

Test(session_fds, of_programs_that_exit)
{
	pass_sessions_through(EXITS);
}

Test(session_fds, of_programs_that_are_killed)
{
	pass_sessions_through(IS_KILLED);
}

Test(session_fds, of_programs_that_are_killed_with_the_agent)
{
	pass_sessions_through(IS_KILLED_WITH_THE_AGENT);
}

Test(session_fds, reloads_and_restored_sockets_leave_no_descriptor)
{
	struct keeper_process k = start_keeper(NULL);
	unsigned before;

	wait_agent(&k);
	before = count_descriptors(k.pid);
	for (unsigned i = 0; i < 20; i++) {
		if (i % 10 == 0)
			cr_assert_eq(unlink(config.socket), 0);
		else
			tell_to_reread(k.pid, &config, "");
		wait_agent(&k);
		await_descriptors(k.pid, before);
	}
	cr_assert_eq(stop_keeper(&k), 0);
}
