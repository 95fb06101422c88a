/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the instructions of a warm lock by key. The count does not depend on the machine's load. */
#define _GNU_SOURCE
#include <errno.h>
#include <limits.h>
#include <unistd.h>

#include "bench/harness/calls.h"
#include "lib/base/base.h"
#include "tests/cluster/rigs/rig.h"

RIG_SUITE(by_key);

static char key[251];

static void pair(void *session)
{
	if (paxshm_lock(session, key) < 0 || paxshm_unlock(session, key) < 0)
		_exit(1);
}

static void *warm_up(const void *socket)
{
	struct paxshm_options options = { .size = sizeof(options), .socket = socket };
	paxshm_session *s;

	if (paxshm_open(&s, &options) < 0)
		return NULL;
	for (unsigned i = 0; i < 10; i++)
		pair(s);
	return s;
}

/* Returns the lowest of several counts, or -errno. A pair does more work once in each second. */
static long instructions(size_t key_len)
{
	long least = LONG_MAX;

	memset(key, 'k', key_len);
	key[key_len] = '\0';
	for (unsigned i = 0; i < 3; i++) {
		long n = calls_steps(warm_up, pair, rig->host[1].socket, 100000);

		least = MIN(least, n);
	}
	return least;
}

/* Hashing the key once in each call would add three instructions for each byte. */
Test(by_key, a_repeated_key_is_not_hashed)
{
#ifdef __SANITIZE_ADDRESS__
	cr_skip_test("the sanitizer compares keys byte by byte");
#endif
	rig_start(&(struct rig_plan){ .voters = 1, .settings = "host_lease_ms = 30000\n" });
	long short_key = instructions(50), long_key = instructions(250);

	rig_end();
	if (short_key == -EPERM)
		cr_skip_test("this process may not trace another");
	cr_assert(short_key > 0 && long_key > 0);
	cr_expect_lt(long_key - short_key, 2L * (250 - 50), "%ld and %ld instructions", short_key, long_key);
}
