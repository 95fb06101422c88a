/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/socket/lock_file.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "tools/paxshmd/common/process_list.h"
#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/io/handshake.h"
#include "tools/paxshmd/keeper/socket/sockets.h"

#include "tests/tools/paxshmd/own_dir.h"

static uint64_t last_nonce;
static char why[CONFIG_WHY], path[128];

static const char *in_dir(const char *name)
{
	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return path;
}

TestSuite(lock_file, .init = make_dir, .fini = remove_dir);

/* Calls `act` in a child process, and returns its result. */
static int elsewhere(int (*act)(void))
{
	int status;
	pid_t pid = fork();

	if (pid == 0)
		_exit(act());
	waitpid(pid, &status, 0);
	return WEXITSTATUS(status);
}

static int lock_again(void)
{
	char expect[200];
	int rc = lock_file_acquire(in_dir("s"), &last_nonce, why);

	snprintf(expect, sizeof(expect), "another paxshmd (pid %d) serves %s: stop it first, or give --socket", (int)getppid(), path);
	return rc == -EADDRINUSE && !strcmp(why, expect) ? 7 : 1;
}

static int lock_freely(void)
{
	return lock_file_acquire(in_dir("s"), &last_nonce, why) >= 0 ? 7 : 1;
}

Test(lock_file, a_second_keeper_is_told_of_the_first)
{
	int fd = lock_file_acquire(in_dir("s"), &last_nonce, why);

	cr_assert_geq(fd, 0, "%s", why);
	cr_assert_eq(elsewhere(lock_again), 7);
	close(fd);
	cr_assert_eq(elsewhere(lock_freely), 7, "the lock goes with its holder");
}

Test(lock_file, the_lock_file_is_nobody_elses_to_open)
{
	struct stat st;
	mode_t mask = umask(0);

	cr_assert_geq(lock_file_acquire(in_dir("s"), &last_nonce, why), 0);
	umask(mask);
	cr_assert_eq(stat(in_dir("s.lock"), &st), 0);
	cr_assert_eq(st.st_mode & 0777, 0600);
}

Test(lock_file, the_sockets_directory_is_made)
{
	cr_assert_geq(lock_file_acquire(in_dir("new/er/s"), &last_nonce, why), 0, "%s", why);
	cr_assert_eq(access(in_dir("new/er"), X_OK), 0);
}

Test(lock_file, other_users_reach_the_sockets_directory_whatever_the_umask)
{
	struct stat st;
	mode_t mask = umask(077);

	cr_assert_geq(lock_file_acquire(in_dir("new/er/s"), &last_nonce, why), 0, "%s", why);
	cr_assert_eq(umask(mask), 077, "it is as it was");
	cr_assert_eq(stat(in_dir("new"), &st), 0);
	cr_assert_eq(st.st_mode & 0777, 0755);
	cr_assert_eq(stat(in_dir("new/er"), &st), 0);
	cr_assert_eq(st.st_mode & 0777, 0755);
}

Test(lock_file, a_lock_file_that_is_none_is_refused)
{
	cr_assert_eq(mkdir(in_dir("s.lock"), 0700), 0);
	cr_assert_lt(lock_file_acquire(in_dir("s"), &last_nonce, why), 0);
	cr_assert_eq(rmdir(in_dir("s.lock")), 0);
	cr_assert_eq(symlink("/etc/passwd", in_dir("s.lock")), 0);
	cr_assert_lt(lock_file_acquire(in_dir("s"), &last_nonce, why), 0, "a link is not followed");
	cr_assert(strstr(why, "--socket"));
}

/* A user or a cleaner of /tmp may remove the lock file while the agent runs. */
Test(lock_file, who_serves_without_a_lock_file_is_found_all_the_same)
{
	int lock = lock_file_acquire(in_dir("s"), &last_nonce, why), listening = sockets_listen_programs(in_dir("s"), false, why);
	char expect[200];

	cr_assert_geq(lock, 0);
	cr_assert_geq(listening, 0);
	for (int turn = 0; turn < 2; turn++) {
		cr_assert_eq(unlink(in_dir("s.lock")), 0);
		cr_assert_eq(lock_file_acquire(in_dir("s"), &last_nonce, why), -EADDRINUSE);
		snprintf(expect, sizeof(expect), "another paxshmd (pid %d) serves %s, and its lock file was removed", (int)getpid(), path);
		cr_assert(strstr(why, expect), "%s", why);
	}
	close(listening);
	cr_assert_geq(lock_file_acquire(in_dir("s"), &last_nonce, why), 0, "a socket that nobody serves is no obstacle: %s", why);
}

Test(lock_file, the_lock_file_goes_when_the_next_keeper_needs_nothing_of_it)
{
	int lock = lock_file_acquire(in_dir("s"), &last_nonce, why), client;

	cr_assert_eq(lock_file_previous_ended(lock), 0);
	int liveness = lock_file_begin_state(lock, false, why);
	client = handshake_open_liveness(liveness);
	close(liveness);
	lock_file_remove(in_dir("s"), lock);
	cr_assert_eq(access(in_dir("s.lock"), F_OK), 0, "a client may own a lock");
	close(client);
	lock_file_remove(in_dir("s"), lock);
	cr_assert_neq(access(in_dir("s.lock"), F_OK), 0);
	int next = lock_file_acquire(in_dir("s"), &last_nonce, why);
	cr_assert_geq(next, 0);
	lock_file_remove(in_dir("s"), lock);
	cr_assert_eq(access(in_dir("s.lock"), F_OK), 0, "the file of another keeper is not ours to remove");
}

#define CONTENDERS 4
#define TURNS 300

/* Acquires and releases the lock file TURNS times. Returns 0 if no other process ever held it at the same time. */
static int come_and_go(void)
{
	int mine = 0, fd;

	while (mine < TURNS) {
		int lock = lock_file_acquire(in_dir("s"), &last_nonce, why);

		if (lock == -EADDRINUSE)
			continue;
		fd = lock < 0 ? -1 : open(in_dir("alone"), O_CREAT | O_EXCL | O_CLOEXEC, 0600);
		if (fd < 0 || unlink(path))
			return 1;
		close(fd);
		lock_file_remove(in_dir("s"), lock);
		close(lock);
		mine++;
	}
	return 0;
}

Test(lock_file, keepers_exclude_each_other_while_the_lock_file_comes_and_goes)
{
	int status;

	for (int i = 0; i < CONTENDERS; i++)
		if (fork() == 0)
			_exit(come_and_go());
	for (int i = 0; i < CONTENDERS; i++) {
		cr_assert_gt(wait(&status), 0);
		cr_assert_eq(status, 0);
	}
}

/* ---- waiting for the clients of the previous agent state ---- */

Test(lock_file, a_life_waits_for_the_last_process_of_the_older_one)
{
	char pids[128], expect[16];
	int ready[2], go[2], lock = lock_file_acquire(in_dir("s"), &last_nonce, why);
	char byte;

	cr_assert_eq(pipe(ready), 0);
	cr_assert_eq(pipe(go), 0);
	cr_assert_eq(lock_file_previous_ended(lock), 0);
	int liveness = lock_file_begin_state(lock, false, why); /* starts an agent state that has no process list */
	cr_assert_geq(liveness, 0, "%s", why);

	pid_t client = fork();
	if (client == 0) {
		int mine = handshake_open_liveness(liveness);

		close(liveness);
		close(lock);
		close(ready[0]);
		close(go[1]);
		byte = mine >= 0;
		(void)!write(ready[1], &byte, 1);
		(void)!read(go[0], &byte, 1);
		_exit(0);
	}
	close(go[0]);
	cr_assert_eq(read(ready[0], &byte, 1), 1);
	cr_assert_eq(byte, 1);
	close(liveness); /* as when the keeper and the agent exit */
	cr_assert_eq(lock_file_previous_ended(lock), -EAGAIN);
	snprintf(expect, sizeof(expect), "%d", (int)client);
	cr_assert_eq(lock_file_previous_processes(lock, pids, sizeof(pids)), 1);
	cr_assert_str_eq(pids, expect);
	close(go[1]);
	waitpid(client, NULL, 0);
	cr_assert_eq(lock_file_previous_ended(lock), 0);
	cr_assert_geq(lock_file_begin_state(lock, true, why), 0);
}

/* A daemon that a command left behind has inherited the liveness descriptor, but it has no session. */
Test(lock_file, a_new_agent_state_waits_only_for_processes_that_had_a_session)
{
	int lock = lock_file_acquire(in_dir("s"), &last_nonce, why);
	char pids[64];

	cr_assert_eq(lock_file_previous_ended(lock), 0);
	int liveness = lock_file_begin_state(lock, true, why), daemon = handshake_open_liveness(liveness);
	cr_assert_geq(daemon, 0);
	cr_assert_eq(lock_file_previous_ended(lock), -EAGAIN, "the agent is there, and may let somebody in");
	close(liveness);
	cr_assert_eq(lock_file_previous_ended(lock), 0);
	liveness = lock_file_begin_state(lock, true, why);
	cr_assert_geq(liveness, 0, "%s", why);
	process_list_begin(liveness);
	cr_assert_eq(process_list_note(&(struct ipc_message){ .kind = IPC_SESSION_BEGINS, .slot = 1, .pid = (uint32_t)getpid() }, NULL, 0), 0);
	close(liveness);
	cr_assert_eq(lock_file_previous_ended(lock), -EAGAIN, "with a session, this process may own something");
	cr_assert_eq(lock_file_previous_processes(lock, pids, sizeof(pids)), 1);
	cr_assert_eq(atoi(pids), getpid());
}

/* The lock file stores the nonce of the last agent state, so the next keeper knows that this machine had that state. */
Test(lock_file, the_last_memory_is_known_to_the_next_keeper)
{
	uint64_t nonce = 1;
	int lock = lock_file_acquire(in_dir("s"), &nonce, why);

	cr_assert_geq(lock, 0, "%s", why);
	cr_assert_eq(nonce, 0, "there was none");
	cr_assert_eq(lock_file_note_state(lock, 0x1122334455667788, why), 0, "%s", why);
	cr_assert_eq(lock_file_note_state(lock, 0x0000000000c0ffee, why), 0, "%s", why);
	close(lock);
	lock = lock_file_acquire(in_dir("s"), &nonce, why);
	cr_assert_eq(nonce, 0xc0ffee, "the last, and all of it");
	close(lock);
	lock = lock_file_acquire(in_dir("s"), &nonce, why);
	cr_assert_eq(nonce, 0xc0ffee, "also when the keeper in between made no memory");
	cr_assert_eq(lock_file_note_state(lock, ~0ull, why), 0);
	close(lock);
	cr_assert_geq(lock_file_acquire(in_dir("s"), &nonce, why), 0);
	cr_assert_eq(nonce, ~0ull);
}

Test(lock_file, a_lock_file_of_before_or_cut_short_names_no_memory)
{
	static const char *const texts[] = { "", "4711\n", "4711\nzz\n", "\n", "no number" };
	uint64_t nonce;

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		FILE *file = fopen(in_dir("s.lock"), "w");

		fputs(texts[i], file);
		fclose(file);
		nonce = 1;
		int lock = lock_file_acquire(in_dir("s"), &nonce, why);
		cr_assert_geq(lock, 0, "%s", why);
		cr_assert_eq(nonce, 0, "\"%s\"", texts[i]);
		close(lock);
	}
}

static int lock_untouched(void)
{
	uint64_t nonce = 5;

	return lock_file_acquire(in_dir("s"), &nonce, why) == -EADDRINUSE && nonce == 5 ? 7 : 1;
}

Test(lock_file, the_keepers_pid_is_named_behind_its_memory_too)
{
	int lock = lock_file_acquire(in_dir("s"), &last_nonce, why);

	cr_assert_eq(lock_file_note_state(lock, 77, why), 0);
	cr_assert_eq(elsewhere(lock_again), 7);
	cr_assert_eq(elsewhere(lock_untouched), 7);
	close(lock);
	cr_assert_geq(lock_file_acquire(in_dir("s"), &last_nonce, why), 0);
	cr_assert_eq(last_nonce, 77, "who was turned away has changed nothing");
}

Test(lock_file, a_client_cannot_end_the_life_of_others)
{
	struct flock unlock = { .l_type = F_UNLCK, .l_whence = SEEK_SET, .l_start = LIVENESS_BYTE, .l_len = 1 };
	int lock = lock_file_acquire(in_dir("s"), &last_nonce, why);

	cr_assert_eq(lock_file_previous_ended(lock), 0);
	int liveness = lock_file_begin_state(lock, false, why);
	int one = handshake_open_liveness(liveness), other = handshake_open_liveness(liveness);
	cr_assert_geq(one, 0);
	cr_assert_geq(other, 0);
	close(liveness);
	cr_assert_eq(fcntl(one, F_OFD_SETLK, &unlock), 0);
	cr_assert_eq(lock_file_previous_ended(lock), -EAGAIN);
	close(other);
	cr_assert_eq(lock_file_previous_ended(lock), 0);
}
