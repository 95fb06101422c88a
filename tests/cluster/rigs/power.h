/* SPDX-License-Identifier: Apache-2.0 */
/* power: helpers for suites that cut the power of a rig's three voters, and check how the cluster recovers. */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_POWER_H
#define PAXSHM_TESTS_CLUSTER_RIGS_POWER_H

#include <stdio.h>
#include <string.h>

#include "tests/cluster/rigs/remote.h"
#include "tests/cluster/rigs/rig.h"

static inline struct paxshm_era era_on(unsigned n)
{
	struct paxshm_era era = PAXSHM_INIT(era);

	cr_assert_eq(paxshm_era(rig_watch(n), &era), 0);
	return era;
}

/* Returns the path of host n's era file, in a static buffer. */
static inline const char *record_of(unsigned n)
{
	static char path[192];

	snprintf(path, sizeof(path), "%s/era.%s.%u", rig->host[n].state, rig->cluster, n);
	return path;
}

static inline void expect_all_vote(void)
{
	rig_settle(0);
	for (unsigned n = 1; n <= 3; n++)
		RIG_WAIT(rig_status(n).role == 1 && era_on(n).record > 0, "host %u votes, and has a record", n);
}

/* Acquires and releases a lock on host n. Its token must exceed that of the previous call. */
static inline void expect_higher_token(unsigned n)
{
	static uint64_t token;
	struct remote *p = remote_new(n);
	struct answer a = remote_lock(p, "k");

	cr_assert_eq(a.rc, 0);
	cr_assert_gt(a.grant.token, token);
	token = a.grant.token;
	remote_free(p);
}

static inline void power_off_host(unsigned n)
{
	rig_unwatch(n); /* before the kill, because closing a session takes a second once the agent is dead */
	rig_kill_host(n);
}

static inline void power_off(void)
{
	for (unsigned n = 1; n <= 3; n++)
		power_off_host(n);
}

static inline void power_on(void)
{
	for (unsigned n = 1; n <= 3; n++)
		rig_start_host(n, false);
}

static inline void expect_in_status(unsigned n, const char *words)
{
	char said[4096];

	RIG_WAIT((rig_paxctl(said, n, "status"), strstr(said, words)), "host %u shows \"%s\": %s", n, words, said);
}

#endif
