/* SPDX-License-Identifier: Apache-2.0 */
/* From C, a caller starts a program under the starter of another host. exec_test.sh tests the same from the shell. */
#define _GNU_SOURCE
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/convention/starter_name.h"
#include "tests/cluster/rigs/rig.h"

RIG_SUITE(placement);

/* Starts a starter on the host. If the keeper has already started one (for an ordinary user), this one only waits. */
static pid_t start_starter(unsigned host, paxshm_session *caller)
{
	pid_t pid =
		rig_spawn(-1, -1, (const char *[]){ "paxctl", "--socket", rig->host[host].socket, "starter", NULL });
	char name[STARTER_NAME_BYTES];

	starter_name(geteuid(), rig->host[host].name, name);
	RIG_WAIT(paxshm_alive(caller, name, strlen(name)) == 1);
	return pid;
}

static int ensure_on(paxshm_session *s, const char *host, struct paxshm_who *ret)
{
	static char *argv[] = { "sleep", "1000", NULL };
	struct paxshm_child child = { .size = sizeof(child), .argv = argv, .placement = host };
	struct paxshm_name name;

	cr_assert_eq(paxshm_name_init(&name, "n", 1, &child), 0);
	*ret = (struct paxshm_who)PAXSHM_INIT(*ret);
	return paxshm_ensure(s, &name, paxshm_deadline_ms(RIG_TIMEOUT_MS), ret);
}

/* Returns the pid of the first program that paxshm_children() lists on the session's host, or 0. */
static uint32_t first_child(paxshm_session *s)
{
	struct paxshm_who child = PAXSHM_INIT(child);
	uint32_t cursor = 0;

	return paxshm_children(s, &cursor, &child) == 1 ? child.pid : 0;
}

Test(placement, a_program_is_a_child_of_the_host_that_the_caller_chose)
{
	struct paxshm_who program, again;

	rig_start(&(struct rig_plan){ .voters = 3 });
	setenv("PAXSHM_PAXCTL", rig_program("paxctl"), 1);
	paxshm_session *here = rig_open(1), *there = rig_open(2);
	pid_t starter = start_starter(2, here);

	cr_expect_eq(ensure_on(here, "nowhere", &program), -EHOSTUNREACH);
	cr_assert_eq(ensure_on(here, rig->host[2].name, &program), 0);
	cr_expect_eq(program.host_id, 2);
	RIG_WAIT(first_child(there) == program.pid);
	cr_expect_eq(first_child(here), 0);
	cr_assert_eq(ensure_on(here, rig->host[1].name, &again), 0);
	cr_expect_eq(again.token, program.token, "a program that runs stays where it is");
	cr_expect_eq(paxshm_stop(here, "n", 1, 0, paxshm_deadline_ms(RIG_TIMEOUT_MS)), 0);
	kill(starter, SIGKILL);
	rig_wait(starter);
	cr_assert_eq(paxshm_close(here), 0);
	cr_assert_eq(paxshm_close(there), 0);
	rig_end();
}
