/* SPDX-License-Identifier: Apache-2.0 */
/*
 * course: one storm. Real agents and programs on all hosts are struck by every kind of fault in random order; what the
 * programs saw is judged afterwards.
 *
 *	STORM_SEED=n      the same faults in the same order (what the machine makes of them differs)
 *	STORM_SECONDS=n   for at least so long; every kind of fault happens at least once in any case
 *	STORM_BRIEF=1     with starters or spaces: only the kinds of fault that are about them, each once
 *	STORM_ONLY=text   of kinds that come one after the other only those with this in their name
 *	STORM_RDMA=name   links must go by RDMA, whose bridge is in this network namespace (by_rdma.h)
 *	STORM_TIMES=file  lines are added: what was measured, a tab, milliseconds
 *
 * Partitions need root, ip(8) and nft(8); without them the agents run on loopback, and only processes are struck.
 */
#ifndef PAXSHM_TESTS_STORM_COURSE_H
#define PAXSHM_TESTS_STORM_COURSE_H

#include "tests/cluster/rigs/rig.h"
#include "tests/storm/account.h"
#include "tests/storm/history.h"

/* No time-out of Criterion's: how long a storm takes is a setting. Each wait has an end, and then there is alarm(2). */
#define COURSE_SUITE(name) TestSuite(name, .fini = rig_fini)

#define COURSE_RELAY_GROUP 3u /* one of hosts 4 to 6 feeds the other two, if there are more observers than that */

struct course {
	unsigned voters, observers;
	bool starters; /* permanent.h */
	/* Both or neither: the site has spaces, the checked programs are this user's, and the other is hostile.h's. */
	struct account user, hostile;
};

bool course_is_brief(void); /* STORM_BRIEF */
void course_run(const struct course *course);

/* ---- also for the course of kills_test.c ---- */

uint64_t course_setting(const char *variable, uint64_t otherwise);
uint64_t course_seed(const char *variable); /* a random one if it is not set */
/* Judges the turns, and prints each fault. */
struct history_verdict course_judge_history(struct history_turn *turns, size_t n, bool leases);
/* Once all programs have ended: nothing is owned or waited for, and no session is left. */
void course_expect_no_orphans(void);

#endif
