/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reserve_ids FOLDER END ID [ID]: reserves every host id below END in a pool, except the given IDs. It simulates a
 * thousand joining jobs without starting an agent.
 */
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tools/paxshmd/pool/id_request.h"
#include "tools/paxshmd/pool/roster_file.h"

#define ANSWER_MS 60000u
#define WORKERS 32u /* parallel processes, so that all ids are reserved before the first reservation expires */

/* Returns a ticket (the random number in a request for a host id) for which the leader offers `id`: see host_ids.c. */
static uint64_t ticket_for(unsigned id)
{
	uint64_t ticket = 1;

	while (hash_mix(ticket) % HOSTS_MAX != id)
		ticket++;
	return ticket;
}

static bool is_spared(unsigned id, char **spared)
{
	while (*spared && strtoul(*spared, NULL, 10) != id)
		spared++;
	return *spared;
}

static int reserve(const char *folder, unsigned first, unsigned long end, char **spared)
{
	struct id_request j = { .directory = folder, .may_use_spare = true };
	char why[CONFIG_WHY];
	int rc = roster_file_read(folder, &j.roster, why);

	for (unsigned id = first; id < end && !rc; id += WORKERS) {
		j.ticket = ticket_for(id);
		rc = is_spared(id, spared) ? 0 : id_request_send(&j, "reserved", ANSWER_MS, why);
	}
	if (rc)
		fprintf(stderr, "reserve_ids: %s\n", why);
	return rc;
}

int main(int argc, char **argv)
{
	int status, failed = argc < 3;

	for (unsigned i = 0; i < WORKERS && !failed; i++) {
		pid_t pid = fork();

		if (!pid) /* the workers begin at id 2, because the voter has id 1 */
			_exit(reserve(argv[1], 2 + i, strtoul(argv[2], NULL, 10), argv + 3) != 0);
		failed = pid < 0;
	}
	while (wait(&status) > 0)
		failed |= status != 0;
	return failed;
}
