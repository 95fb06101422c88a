/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reserve_ids FOLDER [ID]: asks the cluster of `paxctl serve` for every free host id but ID, as a thousand jobs would,
 * and starts no agent. Prints how many ids it was given. Used by: serve_long.sh.
 */
#include <errno.h>

#include "lib/base/base.h"
#include "shm/sys.h"
#include "tools/paxshmd/serve/join.h"

/* The leader begins its search at an id that follows from the ticket: host_ids.c. */
static uint64_t ticket_for(unsigned id)
{
	uint64_t ticket = 1;

	while (hash_mix(ticket) % HOSTS_MAX != id)
		ticket++;
	return ticket;
}

int main(int argc, char **argv)
{
	static struct join j;
	unsigned long spared = argc > 2 ? strtoul(argv[2], NULL, 10) : 0;
	char why[CONFIG_WHY];
	unsigned given = 0;

	if (argc < 2)
		return 2;
	j.folder = argv[1];
	for (unsigned id = 2; id < HOSTS_MAX; id++) { /* the first server has id 1 */
		int rc;

		if (id == spared)
			continue;
		j.begun_ns = sys_now_ns();
		do {
			j.ticket = ticket_for(id);
			rc = join_ask(&j, "reserved", why);
		} while (rc == -EAGAIN);
		if (rc) {
			fprintf(stderr, "reserve_ids: %s\n", why);
			return 1;
		}
		given++;
	}
	printf("%u\n", given);
	return 0;
}
