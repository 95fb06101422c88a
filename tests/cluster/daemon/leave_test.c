/* SPDX-License-Identifier: Apache-2.0 */
/* A host is stopped just as a command that holds a lock there ends. Other hosts get the lock without waiting for the
 * host's lease. */
#define _GNU_SOURCE
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "tests/cluster/rigs/rig.h"

RIG_SUITE(leave);

Test(leave, a_lock_whose_command_has_just_ended_is_free_when_its_host_is_stopped)
{
	char said[4096], pid_text[32];
	const char *file;
	FILE *f = NULL;
	int pid = 0;

	rig_start(&(struct rig_plan){ .voters = 3, .settings = RIG_LONG_LEASE });
	file = rig_path("pid");
	snprintf(said, sizeof(said), "echo $$ >%s.new; mv %s.new %s; exec sleep 100", file, file, file);
	pid_t paxctl = rig_spawn(-1, -1, (const char *const[]){ "paxctl", "lock", "--socket", rig->host[2].socket, "k", "--", "sh", "-c", said, NULL });
	RIG_WAIT((f = fopen(file, "re")) != NULL, "the command runs");
	cr_assert(fgets(pid_text, sizeof(pid_text), f));
	fclose(f);
	pid = atoi(pid_text);
	cr_assert_gt(pid, 1);
	rig_unwatch(2);

	kill(pid, SIGKILL);
	cr_assert_eq(rig_stop_host(2), 0);
	int rc = rig_paxctl(said, 1, "lock", "-w", "30", "k", "--", "true");
	cr_assert(rig_exited(rc, 0), "%s", said);
	rig_wait(paxctl);
	rig_end();
}
