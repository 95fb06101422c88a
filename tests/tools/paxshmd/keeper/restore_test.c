/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what a keeper restores from a descriptor store that the test has filled. tests/cluster/daemon/restart_test.c
 * tests complete restarts. */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/restore.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/process/compat_pidfd.h"
#include "tools/paxshmd/keeper/socket/lock_file.h"

#include "tests/tools/paxshmd/own_dir.h"

TestSuite(restore, .init = make_dir, .fini = remove_dir, .timeout = 20);

static struct config config;
static struct state_fds left, taken; /* static, because they are too large for the stack */
static struct space_keepers spaces;
static struct fdstore store;

static int some_fd(void)
{
	return open("/dev/null", O_RDWR | O_CLOEXEC);
}

/* Fills systemd's descriptor store as a keeper leaves it after `starts` failed starts. */
static void fill_store(unsigned starts)
{
	char why[CONFIG_WHY];
	int ends[2], lock_fd;

	config_single(&config);
	snprintf(config.socket, sizeof(config.socket), "%s/s", dir);
	cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends), 0);
	store = (struct fdstore){ .in = ends[0], .out = ends[1] };
	state_fds_init(&left);
	state_fds_init(&taken);
	lock_fd = lock_file_acquire(config.socket, &left.nonce, why);
	cr_assert_geq(lock_fd, 0, "%s", why);
	left.nonce = 42;
	cr_assert_eq(segments_create_config(&config, &left.config_fd, why), 0);
	for (unsigned i = 0; i < AGENT_SEGMENTS; i++)
		left.segment[i] = some_fd();
	left.client_fd = some_fd();
	left.liveness_fd = some_fd();
	fdstore_add(&store, &(struct ipc_message){ .kind = IPC_KEEPER, .starts = starts }, &lock_fd, 1);
	fdstore_added(&store, state_fds_send(&left, store.in));
	state_fds_release(&left);
	close(lock_fd);
}

Test(restore, the_last_agent_is_ended_and_what_it_had_sent_counts)
{
	const struct ipc_message begins = { .kind = IPC_SESSION_BEGINS, .slot = 5, .pid = 1 };
	struct succession s;
	int ends[2], status;

	fill_store(0);
	cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends), 0);
	pid_t agent = fork();

	if (agent == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		for (;;)
			pause();
	}
	fdstore_add(&store, &(struct ipc_message){ .kind = IPC_AGENT, .pid = (uint32_t)agent },
		    (int[]){ ends[0], compat_pidfd_open(agent) }, 2);
	cr_assert_eq(keeper_ipc_send(ends[1], &begins, (int[]){ some_fd(), some_fd(), some_fd() }, 3), 0);
	cr_assert(restore_state(&store, &config, &taken, &spaces, &s));
	cr_assert_eq(waitpid(agent, &status, WNOHANG), agent);
	cr_assert_eq(taken.nonce, 42u);
	cr_assert(taken.sessions.at[5].used);
	cr_assert_eq(s.starts, 1u);
}

Test(restore, a_state_without_roles_is_complete)
{
	struct succession s;

	fill_store(0);
	fdstore_add(&store, &(struct ipc_message){ .kind = IPC_SEGMENTS, .nonce = 42 },
		    (int[]){ some_fd(), some_fd(), some_fd() }, 3);
	cr_assert(restore_state(&store, &config, &taken, &spaces, &s));
	cr_expect_lt(taken.segment[AGENT_SEGMENT_ROLES], 0);
}

Test(restore, a_state_with_which_keepers_fail_is_given_up)
{
	struct succession s;

	fill_store(RESTORE_STARTS - 1);
	cr_assert(restore_state(&store, &config, &taken, &spaces, &s));
	cr_assert_eq(s.starts, RESTORE_STARTS);
	close(s.lock_fd);
	state_fds_release(&taken);
	fdstore_clear(&store);

	fill_store(RESTORE_STARTS);
	cr_assert_not(restore_state(&store, &config, &taken, &spaces, &s));
	cr_assert_eq(store.used, 0u);
	cr_assert_lt(taken.client_fd, 0);
}

Test(restore, a_state_without_its_lock_file_is_given_up)
{
	struct succession s;
	char path[sizeof(config.socket) + 8];

	fill_store(0);
	snprintf(path, sizeof(path), "%s.lock", config.socket);
	cr_assert_eq(unlink(path), 0);
	cr_assert_not(restore_state(&store, &config, &taken, &spaces, &s));
}
