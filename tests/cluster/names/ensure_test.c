/* SPDX-License-Identifier: Apache-2.0 */
/* paxshm_ensure() starts a name's program on first use. These tests use real agents and the real paxctl. */
#define _GNU_SOURCE
#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/convention/starter_name.h"
#include "tests/cluster/rigs/rig.h"

RIG_SUITE(ensure);

static paxshm_session *on[4]; /* on[n]: a session with host n */
static char *sleeper[] = { "sleep", "1000", NULL };

static void three_hosts(void)
{
	rig_start(&(struct rig_plan){ .voters = 3 });
	setenv("PAXSHM_PAXCTL", rig_program("paxctl"), 1);
	for (unsigned n = 1; n <= 3; n++)
		on[n] = rig_open(n);
}

static void end(void)
{
	for (unsigned n = 1; n <= 3; n++)
		if (on[n])
			cr_assert_eq(paxshm_close(on[n]), 0);
	rig_end();
}

static struct paxshm_name name_of(const char *key, const struct paxshm_child *child)
{
	struct paxshm_name n;

	cr_assert_eq(paxshm_name_init(&n, key, strlen(key), child), 0);
	return n;
}

static int ensure(unsigned host, const struct paxshm_name *n, struct paxshm_who *ret)
{
	*ret = (struct paxshm_who)PAXSHM_INIT(*ret);
	return paxshm_ensure(on[host], n, paxshm_deadline_ms(RIG_TIMEOUT_MS), ret);
}

static void stop(unsigned host, const char *key)
{
	int rc = paxshm_stop(on[host], key, strlen(key), 0, paxshm_deadline_ms(RIG_TIMEOUT_MS));

	cr_expect_eq(rc, 0, "%s on host %u: %s", key, host, paxshm_strerror(rc));
}

Test(ensure, use_starts_what_does_not_run)
{
	struct paxshm_child child = { .size = sizeof(child), .argv = sleeper };
	struct paxshm_who first, again, later;

	three_hosts();
	struct paxshm_name n = name_of("n", &child);
	cr_expect_eq(paxshm_alive(on[1], "n", 1), 0, "a reference starts nothing");
	cr_assert_eq(ensure(1, &n, &first), 0);
	cr_expect_eq(first.host_id, 1);
	cr_expect_eq(kill((pid_t)first.pid, 0), 0);
	RIG_WAIT(paxshm_alive(on[2], "n", 1) == 1);
	cr_assert_eq(ensure(2, &n, &again), 0);
	cr_expect_eq(again.pid, first.pid);
	cr_expect_eq(again.token, first.token);
	cr_assert_eq(kill((pid_t)first.pid, SIGKILL), 0);
	RIG_WAIT(paxshm_alive(on[2], "n", 1) == 0);
	cr_assert_eq(ensure(2, &n, &later), 0, "the next use starts it again");
	cr_expect_eq(later.host_id, 2);
	cr_expect_gt(later.token, first.token);
	stop(3, "n");
	end();
}

Test(ensure, failed_start_says_what_failed)
{
	struct {
		char *program;
		const char *cwd;
		int rc;
	} cases[] = { { "/nowhere/server", NULL, -ENOENT },
		      { "/etc/passwd", NULL, -EACCES },
		      { "/bin/true", "/nowhere", -ENOENT } };

	three_hosts();
	for (unsigned i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct paxshm_child child = { .size = sizeof(child),
					      .argv = (char *[]){ cases[i].program, NULL },
					      .cwd = cases[i].cwd };
		char key[8];
		struct paxshm_who who;

		snprintf(key, sizeof(key), "n%u", i);
		struct paxshm_name n = name_of(key, &child);
		int rc = ensure(1, &n, &who);
		cr_expect_eq(rc, cases[i].rc, "%s: %d", cases[i].program, rc);
		cr_expect_eq(who.pid, 0);
	}
	end();
}

/* The program must find the agent although PAXSHM_SOCKET is unset, the caller's socket path is relative, and the
 * program runs in another directory. */
Test(ensure, started_program_finds_the_agent_of_its_starter)
{
	struct paxshm_child child = { .size = sizeof(child), .cwd = "/" };
	struct paxshm_options options = PAXSHM_INIT(options);
	struct paxshm_name_info info = PAXSHM_INIT(info);
	struct paxshm_find ready = PAXSHM_INIT(ready);
	char script[PATH_MAX + 64], socket[128];
	struct paxshm_who who = PAXSHM_INIT(who);
	paxshm_session *s;

	three_hosts();
	unsetenv("PAXSHM_SOCKET");
	snprintf(script, sizeof(script), "'%s' publish here && exec sleep 1000",
		 realpath(rig_program("paxctl"), (char[PATH_MAX]){ 0 }));
	child.argv = (char *[]){ "/bin/sh", "-c", script, NULL };
	snprintf(socket, sizeof(socket), "../../../../../../..%s", rig->host[2].socket);
	options.socket = socket;
	cr_assert_eq(paxshm_open(&s, &options), 0, "%s", paxshm_open_reason());

	struct paxshm_name n = name_of("n", &child);
	ready.flags = PAXSHM_FIND_READY;
	ready.deadline_ns = paxshm_deadline_ms(RIG_TIMEOUT_MS);
	cr_assert_eq(paxshm_ensure(s, &n, ready.deadline_ns, &who), 0);
	cr_expect_eq(paxshm_find(s, "n", 1, &ready, &info), 0, "it has not said where it is");
	cr_expect_str_eq(info.address, "here");
	cr_assert_eq(paxshm_close(s), 0);
	stop(2, "n");
	end();
}

struct caller {
	pthread_t thread;
	const struct paxshm_name *n;
	unsigned host;
	int rc;
	struct paxshm_who who;
};

static void *call(void *context)
{
	struct caller *c = context;

	c->rc = ensure(c->host, c->n, &c->who);
	return NULL;
}

static void all_call(struct caller *c, unsigned n, const struct paxshm_name *name)
{
	for (unsigned i = 0; i < n; i++) {
		c[i] = (struct caller){ .n = name, .host = i % 3 + 1 };
		cr_assert_eq(pthread_create(&c[i].thread, NULL, call, &c[i]), 0);
	}
	for (unsigned i = 0; i < n; i++)
		pthread_join(c[i].thread, NULL);
}

Test(ensure, many_callers_start_one_program)
{
	struct paxshm_child child = { .size = sizeof(child), .argv = sleeper };
	struct caller c[24];

	three_hosts();
	struct paxshm_name n = name_of("n", &child);
	all_call(c, 24, &n);
	for (unsigned i = 0; i < 24; i++) {
		cr_expect_eq(c[i].rc, 0);
		cr_expect_eq(c[i].who.pid, c[0].who.pid);
	}
	stop(1, "n");
	end();
}

Test(ensure, many_names_at_once)
{
	struct paxshm_child child = { .size = sizeof(child), .argv = sleeper };
	struct paxshm_name names[6];
	struct paxshm_who who = PAXSHM_INIT(who);
	uint32_t cursor = 0;
	unsigned children = 0;
	char key[8];

	three_hosts();
	for (unsigned i = 0; i < 6; i++) {
		snprintf(key, sizeof(key), "n%u", i);
		names[i] = name_of(key, &child);
	}
	cr_expect_eq(paxshm_start_children(on[1], names, 6, paxshm_deadline_ms(RIG_TIMEOUT_MS)), 6);
	while (paxshm_children(on[1], &cursor, &who) == 1)
		children++;
	cr_expect_eq(children, 6, "paxshm_children() lists them all");
	for (unsigned i = 0; i < 6; i++)
		stop(1, (const char *)names[i].key);
	end();
}

/* The test also checks that a later caller's restart policy does not change that of the running program. */
Test(ensure, permanent_name_moves_when_its_host_dies)
{
	struct paxshm_child child = { .size = sizeof(child), .argv = sleeper, .restart = PAXSHM_PERMANENT };
	struct paxshm_child once = { .size = sizeof(once), .argv = sleeper, .restart = PAXSHM_TEMPORARY };
	struct paxshm_who first, second, again;

	three_hosts();
	struct paxshm_name n = name_of("n", &child), temporary = name_of("n", &once);
	unsigned dies = rig_follower(0), lives = dies % 3 + 1;
	cr_assert_eq(ensure(dies, &n, &first), 0);
	cr_assert_eq(ensure(dies, &temporary, &again), 0);
	cr_expect_eq(again.pid, first.pid);
	RIG_WAIT(paxshm_alive(on[lives], "n", 1) == 1);
	cr_assert_eq(ensure(lives, &n, &second), 0);
	cr_expect_eq(second.pid, first.pid);
	cr_assert_eq(kill((pid_t)first.pid, SIGKILL), 0);
	RIG_WAIT(paxshm_lookup(on[dies], "n", 1, 0, &again) == 0 && again.token > first.token,
		 "started again where it ran");
	cr_expect_eq(again.host_id, dies);
	cr_assert_eq(paxshm_close(on[dies]), 0);
	on[dies] = NULL;
	rig_kill_host(dies);
	RIG_WAIT(paxshm_lookup(on[lives], "n", 1, 0, &again) == 0 && again.host_id == lives,
		 "the standby that waited has the name");
	/* Restart the killed host, and wait until its surviving guard waits for the name again. paxshm_stop() can end
	 * that guard only then. */
	rig_start_host(dies, false);
	rig_settle(dies);
	RIG_WAIT(paxshm_name_waiters(on[lives], "n", 1, NULL, 0) == 1);
	stop(lives, "n");
	end();
}

static void run_starter(unsigned host)
{
	char name[STARTER_NAME_BYTES];

	rig_spawn(-1, -1, (const char *const[]){ "paxctl", "starter", "--socket", rig->host[host].socket, NULL });
	starter_name(geteuid(), rig->host[host].name, name);
	RIG_WAIT(paxshm_alive(on[host], name, strlen(name)) == 1);
}

static void await_address(unsigned host, uint64_t newer, struct paxshm_name_info *ret)
{
	struct paxshm_find how = { sizeof(how), PAXSHM_FIND_READY, newer, paxshm_deadline_ms(RIG_TIMEOUT_MS) };

	*ret = (struct paxshm_name_info)PAXSHM_INIT(*ret);
	cr_assert_eq(paxshm_find(on[host], "n", 1, &how, ret), 0);
}

/* The name must move although child.envp lacks the job's id, and names the socket of the caller's host. */
Test(ensure, placed_name_moves_to_a_host_where_nobody_asked)
{
	char paxctl[PATH_MAX], socket[128];
	char *argv[] = { "/bin/sh", "-c", "\"$0\" publish \"$COLOUR $PWD\"; exec sleep 1000", paxctl, NULL };
	struct paxshm_child child = { .size = sizeof(child), .restart = PAXSHM_PERMANENT, .argv = argv, .cwd = "/usr" };
	struct paxshm_name_info found;
	struct paxshm_who who;

	setenv("SLURM_JOB_ID", "4711", 1);
	setenv("PAXSHM_NO_STARTER", "1", 1);
	three_hosts();
	unsigned dies = rig_follower(0), asks = dies % 3 + 1, third = asks % 3 + 1;
	struct paxshm_name n = name_of("n", &child);

	snprintf(paxctl, sizeof(paxctl), "%s", rig_program("paxctl"));
	snprintf(socket, sizeof(socket), "PAXSHM_SOCKET=%s", rig->host[asks].socket);
	child.envp = (char *[]){ "COLOUR=red", "PATH=/usr/bin:/bin", socket, NULL };
	child.placement = rig->host[dies].name;
	cr_expect_eq(ensure(asks, &n, &who), -EHOSTUNREACH);
	run_starter(dies);
	run_starter(third);
	cr_assert_eq(ensure(asks, &n, &who), 0);
	cr_expect_eq(who.host_id, dies);
	await_address(asks, 0, &found);
	cr_expect_eq(paxshm_children(on[third], &(uint32_t){ 0 }, &who), 0, "a starter is not listed");
	RIG_WAIT(paxshm_name_waiters(on[asks], "n", 1, NULL, 0) == 1);
	cr_assert_eq(paxshm_close(on[dies]), 0);
	on[dies] = NULL;
	rig_kill_host(dies);
	await_address(asks, found.who.token, &found);
	cr_expect_eq(found.who.host_id, third);
	cr_expect_str_eq(found.address, "red /usr");
	stop(asks, "n");
	end();
}

/* The command has often exited before paxshm_ensure() looks for it, and only its daemon is left. */
Test(ensure, a_daemon_that_forks_twice_is_found)
{
	struct paxshm_child child = { .size = sizeof(child),
				      .argv = (char *[]){ "sh", "-c", "(sleep 1000 &) &", NULL } };
	struct paxshm_name n = name_of("n", &child);
	struct paxshm_who who;

	three_hosts();
	for (unsigned i = 0; i < 10; i++) {
		cr_assert_eq(ensure(1, &n, &who), 0);
		cr_assert_eq(ensure(1, &n, &who), 0);
		stop(1, "n");
	}
	end();
}

Test(ensure, a_stop_that_follows_a_stop_for_the_next_one_is_not_lost)
{
	struct paxshm_child child = { .size = sizeof(child), .restart = PAXSHM_PERMANENT, .argv = sleeper };
	struct paxshm_who who;
	char key[16];

	three_hosts();
	for (unsigned i = 0; i < 12; i++) {
		unsigned host = 1 + i % 3;

		snprintf(key, sizeof(key), "n%u", i);
		struct paxshm_name n = name_of(key, &child);

		cr_assert_eq(ensure(1, &n, &who), 0);
		cr_assert_eq(paxshm_stop(on[host], key, strlen(key), PAXSHM_STOP_NEXT, 0), 0);
		stop(host, key);
	}
	end();
}
