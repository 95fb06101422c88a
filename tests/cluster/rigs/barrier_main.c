/* SPDX-License-Identifier: Apache-2.0 */
/* barrier SOCKET...: waits until these hosts pass the barrier (barrier.h), in the space that PAXSHM_SPACE names. */
#include <errno.h>
#include <stdio.h>
#include <time.h>

#include "tests/cluster/rigs/barrier.h"

#define SOCKETS_MAX 64u
#define TIMEOUT_MS 60000
#define NAP_NS (2L * 1000 * 1000)

static int open_session(const char *socket, uint64_t deadline_ns, paxshm_session **ret)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	int rc;

	options.flags = PAXSHM_LOOK;
	options.socket = socket;
	options.deadline_ns = deadline_ns;
	rc = paxshm_open(ret, &options);
	if (rc)
		fprintf(stderr, "barrier: %s: %s (%s)\n", socket, paxshm_strerror(rc), paxshm_open_reason());
	return rc;
}

static int wait_for(paxshm_session *const sessions[], unsigned n, uint64_t deadline_ns)
{
	int rc;

	while ((rc = barrier_try(sessions, n)) != 0 && paxshm_deadline_ms(0) < deadline_ns)
		nanosleep(&(struct timespec){ .tv_nsec = NAP_NS }, NULL);
	if (rc)
		fprintf(stderr, "barrier: not passed within %d s: %s\n", TIMEOUT_MS / 1000,
			rc == -EAGAIN ? "commands are in flight, or the hosts are at different slots"
				      : paxshm_strerror(rc));
	return rc;
}

int main(int argc, char **argv)
{
	paxshm_session *sessions[SOCKETS_MAX];
	uint64_t deadline_ns = paxshm_deadline_ms(TIMEOUT_MS);
	unsigned n = (unsigned)argc - 1, opened = 0;

	if (n == 0 || n > SOCKETS_MAX) {
		fprintf(stderr, "usage: barrier SOCKET... (at most %u)\n", SOCKETS_MAX);
		return 2;
	}
	while (opened < n && open_session(argv[opened + 1], deadline_ns, &sessions[opened]) == 0)
		opened++;
	bool passed = opened == n && wait_for(sessions, n, deadline_ns) == 0;

	while (opened)
		paxshm_close(sessions[--opened]);
	return passed ? 0 : 1;
}
