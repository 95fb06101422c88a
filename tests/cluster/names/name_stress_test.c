/* SPDX-License-Identifier: Apache-2.0 */
/* Stress tests of names: the program is killed again and again, cannot start, or is requested by many callers at once,
 * or its agent is killed. They use small numbers, and with LONG=1 large ones, which take ten minutes. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "tests/cluster/rigs/rig.h"

TestSuite(name_stress, .fini = rig_fini, .timeout = 900);

#define HOSTS 3u
#define NAME "n"

static unsigned how_many(unsigned quick, unsigned in_a_long_run)
{
	return getenv("LONG") ? in_a_long_run : quick;
}

/* Forks a process that opens a session on host n, and exits with the result of `work`. */
static pid_t start(unsigned n, int (*work)(paxshm_session *s, void *with), void *with)
{
	pid_t pid = rig_fork();

	if (pid)
		return pid;
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *s;

	options.socket = rig->host[n].socket;
	_exit(paxshm_open(&s, &options) ? 100 : work(s, with));
}

static struct paxshm_who program_after(unsigned n, uint64_t token)
{
	struct paxshm_find how = { .size = sizeof(how),
				   .newer = token,
				   .deadline_ns = paxshm_deadline_ms(RIG_TIMEOUT_MS) };
	struct paxshm_name_info info = PAXSHM_INIT(info);

	cr_assert_eq(paxshm_find(rig_watch(n), NAME, 1, &how, &info), 0);
	return info.who;
}

/* Counts the program's starts, each of which appends one byte to the file "starts". */
static unsigned starts(void)
{
	struct stat st;

	return stat(rig_path("starts"), &st) ? 0 : (unsigned)st.st_size;
}

/* ---- a program that is killed ---- */

/* A server that waits for the name, and answers each call with its own token. */
static int serve(paxshm_session *s, void *with)
{
	struct paxshm_message m = PAXSHM_INIT(m);
	struct paxshm_who self = PAXSHM_INIT(self);

	(void)with;
	if (paxshm_register_wait(s, NAME, 1, "here", 0) || paxshm_lookup(s, NAME, 1, 0, &self))
		return 1;
	while (paxshm_recv(s, &m, 0) == 0)
		paxshm_reply(s, &m, &self.token, sizeof(self.token));
	return 1;
}

struct watcher {                  /* shared with the test */
	uint64_t token, answered; /* the highest token seen; the token of the last reply */
	uint64_t fell_to;         /* a token that came after a higher one */
	uint32_t ends;
};

static bool rises(struct watcher *w, uint64_t token)
{
	if (token < w->token)
		w->fell_to = token;
	else
		w->token = token;
	return !w->fell_to;
}

static int watch(paxshm_session *s, void *with)
{
	struct paxshm_message reply = PAXSHM_INIT(reply);
	struct paxshm_who who = PAXSHM_INIT(who);
	struct watcher *w = with;
	uint64_t token;

	while (!atom_load_acquire(&w->ends)) {
		if (paxshm_lookup(s, NAME, 1, 0, &who) == 0 && !rises(w, who.token))
			return 1;
		if (paxshm_call(s, "name:" NAME, "", 0, paxshm_deadline_ms(RIG_TIMEOUT_MS), &reply)) {
			usleep(100);
			continue;
		}
		memcpy(&token, reply.bytes, sizeof(token));
		if (!rises(w, token))
			return 1;
		atom_store_release(&w->answered, token);
	}
	return 0;
}

static bool all_were_answered(const struct watcher *watchers, uint64_t token)
{
	for (unsigned n = 1; n <= HOSTS; n++)
		if (atom_load_acquire(&watchers[n].answered) != token && !watchers[n].fell_to)
			return false;
	return true;
}

Test(name_stress, tokens_never_fall_while_the_program_is_killed_again_and_again)
{
	struct watcher *watchers =
		mmap(NULL, (HOSTS + 1) * sizeof(*watchers), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pid_t server[HOSTS + 1], watcher[HOSTS + 1];
	struct paxshm_who who = { 0 };
	unsigned moves = 0;

	cr_assert_neq(watchers, MAP_FAILED);
	rig_start(&(struct rig_plan){ .voters = HOSTS, .settings = "host_lease_ms = 10000\n" });
	for (unsigned n = 1; n <= HOSTS; n++) {
		server[n] = start(n, serve, NULL);
		watcher[n] = start(n, watch, &watchers[n]);
	}
	for (unsigned i = 0, kills = how_many(100, 10000); i < kills; i++) {
		uint32_t before = who.host_id;

		who = program_after(i % HOSTS + 1, who.token);
		moves += who.host_id != before;
		cr_assert_eq(who.pid, (uint32_t)server[who.host_id], "a dead program was found");
		if (i % 10 == 0) /* let only every tenth server answer all watchers before it is killed */
			RIG_WAIT(all_were_answered(watchers, who.token));
		kill(server[who.host_id], SIGKILL);
		cr_assert_eq(rig_wait(server[who.host_id]), SIGKILL);
		server[who.host_id] = start(who.host_id, serve, NULL);
	}
	cr_expect_gt(moves, 10);
	for (unsigned n = 1; n <= HOSTS; n++) {
		atom_store_release(&watchers[n].ends, 1u);
		cr_expect_eq(rig_wait(watcher[n]), 0, "host %u saw token %llu after %llu", n,
			     (unsigned long long)watchers[n].fell_to, (unsigned long long)watchers[n].token);
	}
	for (unsigned n = 1; n <= HOSTS; n++) {
		kill(server[n], SIGKILL);
		rig_wait(server[n]);
	}
	rig_end();
}

/* ---- a program that cannot start ---- */

struct together {
	const struct paxshm_name *name;
	int go[2]; /* a pipe; the callers start together when the test closes it */
};

/* Waits until the test releases all callers, calls paxshm_ensure(), and returns the errno. */
static int ensure_together(paxshm_session *s, void *with)
{
	const struct together *t = with;
	struct paxshm_who who = PAXSHM_INIT(who);
	char none;

	close(t->go[1]);
	(void)!read(t->go[0], &none, 1);
	return -paxshm_ensure(s, t->name, paxshm_deadline_ms(4 * RIG_TIMEOUT_MS), &who);
}

static unsigned sessions(void)
{
	unsigned n_sessions = 0;

	for (unsigned n = 1; n <= HOSTS; n++)
		n_sessions += rig_status(n).sessions;
	return n_sessions;
}

/* Returns how many starts of a failing program fit into `ns`. The delay after a failed start doubles from 1 s. */
static unsigned starts_allowed_in(uint64_t ns)
{
	unsigned n = 1;

	for (uint64_t pause_ns = NS_PER_S; ns >= pause_ns; ns -= pause_ns, pause_ns *= 2)
		n++;
	return n;
}

Test(name_stress, many_callers_are_told_one_reason_for_one_failed_start)
{
	struct paxshm_child child = { .size = sizeof(child), .argv = (char *[]){ "/nowhere/server", NULL } };
	unsigned n_callers = how_many(60, 1000);
	struct paxshm_name name;
	struct together t = { .name = &name };
	pid_t callers[1000];

	rig_start(&(struct rig_plan){ .voters = HOSTS, .settings = "host_lease_ms = 10000\n" });
	setenv("PAXSHM_PAXCTL", rig_program("paxctl"), 1);
	cr_assert_eq(paxshm_name_init(&name, NAME, 1, &child), 0);
	cr_assert_eq(pipe2(t.go, O_CLOEXEC), 0);
	for (unsigned i = 0; i < n_callers; i++)
		callers[i] = start(i % HOSTS + 1, ensure_together, &t);
	RIG_WAIT(sessions() >= n_callers + HOSTS);
	uint64_t before = rig_status(1).applied, begin_ns = paxshm_deadline_ms(0);

	close(t.go[1]);
	for (unsigned i = 0; i < n_callers; i++) {
		int status;

		/* Wait without rig_wait()'s time limit: a thousand callers may need longer. Each has a deadline. */
		cr_assert_eq(waitpid(callers[i], &status, 0), callers[i]);
		cr_expect_eq(status, W_EXITCODE(ENOENT, 0), "%x", (unsigned)status);
	}
	uint64_t slots = rig_status(1).applied - before;

	cr_expect_lt(slots, 60 * starts_allowed_in(paxshm_deadline_ms(0) - begin_ns),
		     "%llu slots of the log: it was started again and again", (unsigned long long)slots);
	rig_end();
}

/* The delay between starts doubles from 1 s to a minute, even if the program moves between hosts. */
Test(name_stress, a_program_that_dies_at_once_on_all_hosts_is_started_rarely)
{
	unsigned seconds = how_many(0, 600);
	pid_t fronts[HOSTS + 1];
	char script[512];

	if (!seconds)
		cr_skip_test("ensure_test.sh tries its first seconds");
	rig_start(&(struct rig_plan){ .voters = HOSTS, .settings = "host_lease_ms = 10000\n" });
	snprintf(script, sizeof(script), "[ -e %s ] && exec sleep 1000; echo >>%s; exit 4", rig_path("cure"),
		 rig_path("starts"));
	for (unsigned n = 1; n <= HOSTS; n++)
		fronts[n] =
			rig_spawn(-1, -1,
				  (const char *const[]){ "paxctl", "run", "--restart", "--socket", rig->host[n].socket,
							 NAME, "--", "sh", "-c", script, NULL });
	sleep(seconds);
	fprintf(stderr, "%u starts in %u s\n", starts(), seconds);
	cr_expect_geq(starts(), 10);
	cr_expect_leq(starts(), 30);
	close(open(rig_path("cure"), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
	sleep(60);
	RIG_WAIT(paxshm_alive(rig_watch(1), NAME, 1) == 1, "it recovers by itself");
	cr_assert_eq(paxshm_stop(rig_watch(1), NAME, 1, 0, paxshm_deadline_ms(RIG_TIMEOUT_MS)), 0);
	for (unsigned n = 1; n <= HOSTS; n++)
		rig_wait(fronts[n]);
	rig_end();
}

/* ---- a program keeps running while its host's lease is renewed ---- */

#define KILLS_AT_ONCE 4u /* a fifth kill in ten seconds would make the keeper discard the agent state */
#define KILLS_REST_S 11u

Test(name_stress, the_program_prints_on_while_agents_are_killed)
{
	char said[64];

	/* The lease is so long that no restart of the agent takes half of it. */
	rig_start(&(struct rig_plan){ .voters = HOSTS, .settings = "host_lease_ms = 10000\n" });
	unsigned n = rig_follower(0);
	int output = open(rig_path("output"), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	const char *script =
		"i=0; trap 'echo last $i; exit 5' USR1; while :; do i=$((i + 1)); echo $i; sleep 0.005; done";
	pid_t front = rig_spawn(-1, output,
				(const char *const[]){ "paxctl", "run", "--socket", rig->host[n].socket, NAME, "--",
						       "sh", "-c", script, NULL });
	uint32_t pid = program_after(n, 0).pid;

	/* Wait for the program's first output. Before the program is executed, its process would ignore SIGUSR1. */
	RIG_WAIT(lseek(output, 0, SEEK_END) > 0);
	for (unsigned i = 0, kills = how_many(KILLS_AT_ONCE, 100); i < kills; i++) {
		if (i && i % KILLS_AT_ONCE == 0)
			sleep(KILLS_REST_S);
		rig_kill_agent(n);
		rig_back(n);
		rig_settle(n);
	}
	cr_assert_eq(program_after(n, 0).pid, pid);
	kill(front, SIGUSR1);
	int status = rig_wait(front);
	cr_assert(rig_exited(status, 5), "%x", (unsigned)status);
	cr_assert_eq(rig_run(said, sizeof(said),
			     (const char *const[]){ "awk", "/last/ { exit $2 != n } $1 != ++n { exit 2 }",
						    rig_path("output"), NULL }),
		     0, "a line is missing");
	close(output);
	rig_end();
}
