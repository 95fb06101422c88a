/* SPDX-License-Identifier: Apache-2.0 */
/*
 * many_locks SOCKET N FILE: acquires N locks, prints a line, and holds them until FILE exists. The virtual machine is
 * slow, so it pipelines requests through the ring; libpaxshm would need a thread for each.
 *
 * The first requests go one by one, and so take a slot each. The log then overflows, and a new host needs a snapshot.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "shm/session/ring.h"
#include "tests/cluster/rigs/raw_session.h"

#define EXCLUSIVE 5
#define LOG_SLOTS 4096

/* Pushes the request for lock `number`, with the unused call number `call`. */
static bool ask(const struct raw_session *s, uint32_t call, unsigned long number)
{
	struct ring_request r = { .op = REQUEST_ACQUIRE, .call = call, .mode = EXCLUSIVE };

	r.key_len = (uint8_t)snprintf((char *)r.key, sizeof(r.key), "lock %lu", number);
	return ring_push(s->rings, &r);
}

int main(int argc, char **argv)
{
	unsigned long asked = 0, had = 0, n = argc == 4 ? strtoul(argv[2], NULL, 10) : 0;
	uint32_t idle[RING_CALLS], n_idle = RING_CALLS;
	struct ring_completion answer;
	struct raw_session s;

	if (!n || !raw_open(&s, argv[1])) {
		fprintf(stderr, "many_locks: no session\n");
		return 1;
	}
	for (uint32_t i = 0; i < RING_CALLS; i++)
		idle[i] = i;
	while (had < n) {
		unsigned long end = had < LOG_SLOTS ? had + 1 : n;

		while (asked < end && n_idle && ask(&s, idle[n_idle - 1], asked)) {
			n_idle--;
			asked++;
		}
		raw_announce(&s);
		usleep(100);
		for (; ring_take(s.rings, &answer); had++) {
			idle[n_idle++] = answer.call;
			if (answer.result) {
				fprintf(stderr, "many_locks: after %lu: %s\n", had, strerror(-answer.result));
				return 1;
			}
		}
	}
	puts("has them");
	fflush(stdout);
	while (access(argv[3], F_OK))
		sleep(1);
	return 0;
}
