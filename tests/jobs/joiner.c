/* SPDX-License-Identifier: Apache-2.0 */
/*
 * joiner POOL HOW: joins the pool, takes and releases the lock "results", and never closes its session. It fails if it
 * is told that the previous holder died. HOW says what follows:
 *
 *   exit     it returns from main()
 *   freeze   the same, and the last thing that it does is to stop its agent, whose pid it prints
 *   compute  it creates the file "released", and waits for a signal
 */
#include <err.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/paxshm.h"

#define USES 10u /* take the lock this often, so that the agent keeps it as an idle lock */

static pid_t frozen;

/* Stops the agent at exit. The priority makes this run after the destructors of the static library. */
static __attribute__((destructor(101))) void freeze_agent(void)
{
	if (frozen && kill(frozen, SIGSTOP) == 0)
		printf("%d\n", (int)frozen);
}

int main(int argc, char **argv)
{
	struct paxshm_status status = PAXSHM_INIT(status);
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	paxshm_session *s;

	if (argc != 3 || paxshm_join(argv[1]) || paxshm_open(&s, NULL))
		errx(1, "cannot join: %s", paxshm_open_reason());
	if (paxshm_status(s, 0, &status))
		errx(1, "no status");
	for (unsigned use = 0; use < USES; use++) {
		if (paxshm_lock_with(s, "results", NULL, &grant) || paxshm_unlock(s, "results"))
			errx(1, "cannot lock");
		if (grant.flags & PAXSHM_OWNER_DIED)
			errx(1, "the previous holder died");
	}
	if (strcmp(argv[2], "freeze") == 0)
		frozen = (pid_t)status.agent_pid;
	if (strcmp(argv[2], "compute") == 0) {
		FILE *released = fopen("released", "w");

		if (!released || fclose(released))
			err(1, "released");
		pause();
	}
	return 0;
}
