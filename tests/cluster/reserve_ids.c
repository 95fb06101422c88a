/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reserve_ids FOLDER [ID]: asks the cluster of `paxctl serve` for every free host id but ID, as a thousand jobs would,
 * and starts no agent. Used by: serve_long.sh.
 */
#include <errno.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/sys.h"
#include "tools/paxshmd/pool/join.h"

#define WORKERS 32u /* the last id must be reserved long before the first reservation ends */

/* The leader begins its search at an id that follows from the ticket: host_ids.c. */
static uint64_t ticket_for(unsigned id)
{
	uint64_t ticket = 1;

	while (hash_mix(ticket) % HOSTS_MAX != id)
		ticket++;
	return ticket;
}

static int reserve(const char *folder, unsigned first, unsigned long spared)
{
	struct join j = { .folder = folder };
	char why[CONFIG_WHY];
	int rc = 0;

	for (unsigned id = first; id < HOSTS_MAX && !rc; id += WORKERS) {
		if (id == spared)
			continue;
		j.begun_ns = sys_now_ns();
		do {
			j.ticket = ticket_for(id);
			rc = join_ask(&j, "reserved", why);
		} while (rc == -EAGAIN);
	}
	if (rc)
		fprintf(stderr, "reserve_ids: %s\n", why);
	return rc;
}

int main(int argc, char **argv)
{
	int status, failed = argc < 2;

	for (unsigned i = 0; i < WORKERS && !failed; i++) {
		pid_t pid = fork();

		if (!pid) /* the first server has id 1 */
			_exit(reserve(argv[1], 2 + i, argc > 2 ? strtoul(argv[2], NULL, 10) : 0) != 0);
		failed = pid < 0;
	}
	while (wait(&status) > 0)
		failed |= status != 0;
	return failed;
}
