/* SPDX-License-Identifier: Apache-2.0 */
/*
 * longest_wait SECONDS FILE SOCKET...: acquires and releases one lock on each of these hosts in turn, until SECONDS
 * have passed or FILE exists. It prints the longest wait in ms, and the number of acquisitions.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "lib/paxshm.h"

static uint64_t now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static int failed(const char *what, int rc)
{
	fprintf(stderr, "longest_wait: %s: %s\n", what, strerror(-rc));
	return 1;
}

int main(int argc, char **argv)
{
	paxshm_session *s[8];
	int n = argc - 3, rc;
	uint64_t longest = 0, locks = 0, end_us;

	if (n < 1 || n > 8)
		return 64;
	end_us = now_us() + strtoull(argv[1], NULL, 10) * 1000000;
	for (int i = 0; i < n; i++) {
		struct paxshm_options options = PAXSHM_INIT(options);

		options.socket = argv[3 + i];
		rc = paxshm_open(&s[i], &options);
		if (rc)
			return failed("paxshm_open", rc);
	}
	for (int i = 0; now_us() < end_us && access(argv[2], F_OK) != 0; i = (i + 1) % n) {
		uint64_t begin_us = now_us(), took_us;

		rc = paxshm_lock(s[i], "rdma");
		took_us = now_us() - begin_us;
		longest = took_us > longest ? took_us : longest;
		locks++;
		if (rc)
			return failed("paxshm_lock", rc);
		rc = paxshm_unlock(s[i], "rdma");
		if (rc)
			return failed("paxshm_unlock", rc);
		usleep(10000); /* leave time to the agents: the machine has one processor */
	}
	printf("%llu %llu\n", (unsigned long long)(longest / 1000), (unsigned long long)locks);
	return 0;
}
