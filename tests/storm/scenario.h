/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenario: runs one storm. It injects every kind of fault, in random order, into a cluster of real agents with workers
 * on all hosts. Afterwards it checks what the workers saw. These variables control it:
 *
 *   STORM_SEED=n      repeats the same faults in the same order; their timing still varies
 *   STORM_SECONDS=n   the minimum duration; every kind of fault happens at least once in any case
 *   STORM_BRIEF=1     with starters or spaces: injects only the faults that concern those, each once
 *   STORM_ONLY=text   limits the main faults to those with this text in their name
 *   STORM_RDMA=name   requires links to use RDMA, whose bridge is in this network namespace (by_rdma.h)
 *   STORM_TIMES=file  appends a line for each measured time: its name, a tab and milliseconds
 *
 * Partitions need root, ip(8) and nft(8). Without them the agents use loopback, and faults hit only processes.
 */
#ifndef PAXSHM_TESTS_STORM_SCENARIO_H
#define PAXSHM_TESTS_STORM_SCENARIO_H

#include "tests/cluster/rigs/rig.h"
#include "tests/storm/account.h"
#include "tests/storm/history.h"

/* Declares a Criterion suite without a timeout, because a storm's duration is a setting. Waits have deadlines, and
 * alarm(2) ends a test that hangs anyway. */
#define SCENARIO_SUITE(name) TestSuite(name, .fini = rig_fini)

#define SCENARIO_RELAY_GROUP 3u /* the setting relay_group: with four observers, one relays to two others */

struct scenario {
	unsigned voters, observers;
	bool starters; /* every host runs a starter: see permanent.h */
	/* If both are set, the site has spaces. The checked programs run as `user`, and `hostile` attacks them. */
	struct account user, hostile;
};

bool scenario_is_brief(void); /* whether STORM_BRIEF is set */
void scenario_run(const struct scenario *scenario);

/* ---- helpers that kills_test.c shares ---- */

uint64_t scenario_setting(const char *variable, uint64_t otherwise);
uint64_t scenario_seed(const char *variable); /* returns a random seed if the variable is not set */
/* Checks the recorded acquires of exclusive locks (history.h), and prints each violation. */
struct history_verdict scenario_judge_history(struct history_turn *turns, size_t n, bool leases);
/* Asserts that no lock is held or awaited and no session is left. All workers must have ended. */
void scenario_expect_no_orphans(void);

#endif
