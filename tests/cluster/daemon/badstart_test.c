/* SPDX-License-Identifier: Apache-2.0 */
/* Errors at the start of paxshmd: a wrong configuration, a port or socket in use, and too little memory. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/process/program_start.h"
#include "net/link/link.h"
#include "shm/atom.h"
#include "shm/session/ring.h"
#include "shm/sys.h"
#include "shm/table/table.h"
#include "tests/cluster/rigs/remote.h"
#include "tests/cluster/rigs/counter.h"
#include "tests/cluster/rigs/precious.h"
#include "tests/cluster/rigs/rig.h"
#include "tests/cluster/rigs/stranger.h"

RIG_SUITE(badstart);

/* ---- the configuration ---- */

Test(badstart, a_configuration_that_cannot_be_read_or_is_wrong)
{
	static const struct {
		const char *text, *words, *more;
	} wrong[] = {
		{ "cluster = \"c\"\nlokcs = 4\n", ":2: ", "lokcs" },
		{ "cluster = \"c\"\nlocks = many\n", ":2: ", "locks" },
		{ "cluster = \"c\"\nlocks = 0\n", ":2: ", "choose a number from 1" },
		{ "cluster = \"c\"\nhost \"h1\" { id = 1 address = \"127.0.0.1:7000\" }\nhost \"h2\" { id = 1 address "
		  "= \"127.0.0.1:7001\" }\n",
		  ":3: ", "give each host its own id" },
		{ "cluster = \"c\"\nhost \"h1\" { id = 1 address = \"127.0.0.1\" }\n",
		  ":2: ", "write it as HOST:PORT" },
		{ "cluster = \"c\"\nhost \"h1\" { id = 1 address = \"127.0.0.1:7000\" }\nhost \"h2\" { id = 2 address "
		  "= \"127.0.0.1:7001\" }\n",
		  "2 hosts are voters", "1, 3, 5 or 7" },
		{ "cluster = \"c\"\nhost \"h2\" { id = 1 address = \"127.0.0.1:7000\" }\n",
		  "there is no entry for this host, \"h1\"", "--host NAME" },
		{ "cluster = c\nhost h1 { id = 1 address = 127.0.0.1:7000 }\n", "add default_space = shared",
		  "= user" },
		{ "host \"h1\" { id = 1 address = \"127.0.0.1:7000\" }\n", "the cluster has no name", "add cluster" },
		{ "cluster = \"c\"\nhost \"h1\" { id = 1", "bad.conf", "" },
	};

	begin(&(struct rig_plan){ .voters = 1 }, 1);
	for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
		write_file(rig_path("bad.conf"), wrong[i].text);
		expect_no_start(rig_path("bad.conf"), "h1", rig_path("bad.sock"), 1, wrong[i].words, wrong[i].more);
	}
	expect_no_start(rig_path("not there"), "h1", rig_path("bad.sock"), 1, "No such file", "--config");
	expect_no_start(rig->dir, "h1", rig_path("bad.sock"), 1, "is a directory", "--config");
	cr_assert_neq(access(rig_path("bad.sock"), F_OK), 0, "nothing is left behind");
	end();
}

/* ---- a port or socket that is in use ---- */

Test(badstart, a_port_in_use)
{
	begin(&(struct rig_plan){ .voters = 3 }, 1);
	char port[16], text[512];
	int fd = stranger_dial(1); /* an open connection to the port must not change the result */

	snprintf(port, sizeof(port), ":%u", rig->host[1].port);
	snprintf(text, sizeof(text),
		 "cluster = \"c\" default_space = shared\nhost \"h1\" { id = 1 address = \"127.0.0.1:%u\" }\n",
		 rig->host[1].port);
	write_file(rig_path("same.conf"), text);
	expect_no_start(rig_path("same.conf"), "h1", rig_path("same.sock"), 1,
			"same.conf:2: ", "is in use by another program");
	expect_no_start(rig_path("same.conf"), "h1", rig_path("same.sock"), 1, port, "choose another port");
	close(fd);
	end();
}

/* The test occupies the agent's TCP port for 200 ms, as the kernel may do after the previous agent was killed. */
Test(badstart, a_restart_waits_a_moment_for_its_port)
{
	struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;

	rig_start(&(struct rig_plan){ .voters = 3 });
	rig_unwatch(1);
	rig_kill_host(1);
	at.sin_port = htons(rig->host[1].port);
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	RIG_WAIT(bind(fd, (struct sockaddr *)&at, sizeof(at)) == 0);
	cr_assert_eq(listen(fd, 1), 0);
	rig_start_host(1, false);
	usleep(200000);
	shutdown(fd, SHUT_RDWR);
	close(fd);
	rig_settle(1);
	rig_end();
}

Test(badstart, a_second_agent_on_the_same_socket)
{
	begin(&(struct rig_plan){ .voters = 3 }, 1);
	char pid[32];

	snprintf(pid, sizeof(pid), "(pid %d)", (int)rig->host[1].keeper.pid);
	for (unsigned turn = 0; turn < 2; turn++)
		expect_no_start(rig_path("cluster.conf"), "h1", rig->host[1].socket, 1, "another paxshmd", pid);
	cr_assert_eq(access(rig->host[1].socket, F_OK), 0);
	end();
}

static void make_stale_socket(const char *path)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

	strcpy(address.sun_path, path);
	cr_assert_eq(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
	close(fd);
}

Test(badstart, a_stale_socket_file_is_replaced)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *s;

	rig_start(&(struct rig_plan){ .voters = 1, .idle = true });
	options.socket = rig->host[1].socket;
	make_stale_socket(rig->host[1].socket);
	rig_start_host(1, true);
	rig_settle(1);
	/* A killed paxshmd also leaves a stale socket file. */
	rig_kill_host(1);
	cr_assert_eq(access(rig->host[1].socket, F_OK), 0);
	rig_start_host(1, true);
	rig_log_wait(1, "event=voter.memory_lost");
	RIG_WAIT(paxshm_open(&s, &options) == 0);
	cr_assert_eq(paxshm_close(s), 0);
	cr_assert_eq(rig_stop_host(1), 0);
	cr_assert_neq(access(rig->host[1].socket, F_OK), 0, "a clean end leaves none");
	rig_end();
}

Test(badstart, a_file_in_the_sockets_place_is_left_alone)
{
	begin(&(struct rig_plan){ .voters = 1, .observers = 1 }, 1);
	const char *path = rig_path("a file");
	struct stat st;

	cr_assert_eq(rig_stop_host(2), 0);
	write_file(path, "precious too");
	expect_no_start(rig_path("cluster.conf"), "h2", path, 1, "is not a socket", "--socket");
	cr_assert_eq(stat(path, &st), 0);
	cr_assert(S_ISREG(st.st_mode));
	cr_assert_eq(st.st_size, 12);
	end();
}

/* ---- too little memory ---- */

static void little_address_space(unsigned n)
{
	struct rlimit space = { 96 << 20, 96 << 20 };

	(void)n;
	setrlimit(RLIMIT_AS, &space);
}

Test(badstart, memory_that_is_not_to_be_had)
{
	static const struct table_capacity most = { .rows = TABLE_ROWS_MAX,
						    .cells = TABLE_ROWS_MAX,
						    .waits = TABLE_ROWS_MAX };
	char text[512];

	begin(&(struct rig_plan){ .voters = 1, .observers = 1 }, 1);
	cr_assert_eq(rig_stop_host(2), 0); /* frees host 2's TCP port for the configuration below */
	snprintf(text, sizeof(text),
		 "cluster = c default_space = shared\nlocks = %u\nhost h1 { id = 1 address = 127.0.0.1:%u }\n",
		 TABLE_ROWS_MAX, rig->host[2].port);
	write_file(rig_path("huge.conf"), text);
	if (sys_memory_available() < tables_size(&most)) /* skip if the tables fit: they would fill the memory */
		expect_no_start(rig_path("huge.conf"), "h1", rig_path("huge.sock"), 1, "bytes of memory",
				"lower locks");
	end();
}

Test(badstart, a_host_without_memory_says_so_at_its_start)
{
	rig_start(&(struct rig_plan){
		.voters = 1, .settings = "locks = 500000\n", .in_keeper = little_address_space, .idle = true });
	rig_start_host(1, true);
	rig_log_wait(1, "not enough address space");
	RIG_WAIT(!rig_runs(1));
	cr_assert_eq(rig_log_count(1, "lower locks"), 1);
	cr_assert_neq(access(rig->host[1].socket, F_OK), 0);
	/* The failed start has left no founding mark, so --bootstrap still works. */
	rig->plan.in_keeper = NULL;
	rig_start_host(1, true);
	rig_settle(1);
	rig_end();
}

/* ---- what a daemon inherits ---- */

static void a_careless_parent(unsigned n)
{
	struct rlimit little = { 64 << 10, RLIM_INFINITY };
	sigset_t all;

	(void)n;
	signal(SIGCHLD, SIG_IGN);
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, NULL);
	umask(0777);
	setrlimit(RLIMIT_FSIZE, &little);
	setrlimit(RLIMIT_CPU, &little);
	for (int fd = STDIN_FILENO; fd <= STDOUT_FILENO; fd++)
		close(fd);
}

static unsigned long long blocked_by(pid_t pid)
{
	char path[40], line[128];
	unsigned long long mask = ~0ull;

	snprintf(path, sizeof(path), "/proc/%d/status", (int)pid);
	FILE *file = fopen(path, "re");
	while (file && fgets(line, sizeof(line), file))
		sscanf(line, "SigBlk: %llx", &mask);
	if (file)
		fclose(file);
	return mask;
}

static unsigned long long read_by_keeper(void)
{
	unsigned long long mask = 1u << (SIGTERM - 1) | 1u << (SIGINT - 1) | 1u << (SIGHUP - 1);
	sigset_t warnings;

	program_warning_signals(&warnings);
	for (int number = 1; number <= 64; number++)
		if (sigismember(&warnings, number) == 1)
			mask |= 1ull << (number - 1);
	return mask;
}

Test(badstart, what_a_careless_parent_hands_on_harms_nobody)
{
	struct rlimit limit;
	struct stat mark;

	rig_start(&(struct rig_plan){ .voters = 1, .in_keeper = a_careless_parent });
	cr_assert_eq(stat(rig_path("1.state/founded"), &mark), 0);
	cr_assert_eq(mark.st_mode & 0777, 0600, "it can be read again, by its owner");
	cr_assert_eq(blocked_by(rig->host[1].keeper.pid), read_by_keeper(), "what it reads");
	cr_assert_eq(blocked_by(rig_agent(1).pid), 0);
	cr_assert_eq(prlimit(rig_agent(1).pid, RLIMIT_CPU, NULL, &limit), 0);
	cr_assert_eq(limit.rlim_cur, limit.rlim_max, "nor would the agent be killed for its work of weeks");
	/* Although its parent ignored SIGCHLD, the keeper reaps its agent and logs the signal. */
	rig_kill_agent(1);
	rig_back(1);
	cr_assert_eq(rig_log_count(1, "event=agent.died"), 1);
	cr_assert_eq(rig_log_count(1, "signal=Killed"), 1);
	rig_end();
}
