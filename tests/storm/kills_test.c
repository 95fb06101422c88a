/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The storm of kills: sixteen racing workers on three hosts are killed at any instruction, and replaced at once. Now
 * and then a racer is stopped, or an agent is stopped or killed. No lease expires, so no lock may be lost.
 *
 *   KILLS=n        the number of kills
 *   KILLS_SEED=n   repeats the random choices; which racer they hit still depends on timing
 */
#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tests/storm/scenario.h"
#include "tests/storm/fault.h"
#include "tests/storm/key.h"

SCENARIO_SUITE(kills);

#define KILLS 2000u
#define HOSTS 3u
#define RACERS 16u
#define SETTINGS "host_lease_ms = 10000\nsessions = 64\n" /* few sessions, so that a leak soon uses them up */
#define ROOM ((size_t)4 << 20)                            /* the most acquires that can be recorded */
#define BATCH_KILLS 500u
#define BATCH_TURNS (ROOM / 8)
#define WARM_UP 20 /* grants to every worker before the first kill of a batch */
#define WATCHDOG_S 120

static struct storm storm = { .racers = true };
static uint64_t seed, grants;
static unsigned agent_kills, agent_stops;

static void expect_no_violation(void)
{
	if (workload_violation())
		workload_explain();
	workload_expect_no_violation();
	alarm(WATCHDOG_S);
}

/* ---- injecting faults ---- */

/* Injects one fault with a seed of its own, so that its use of random numbers does not affect the next fault. */
static bool inject(const char *kind, void (*meanwhile)(struct storm *s, struct injection *inj))
{
	struct injection inj;

	storm.random = hash_mix(seed++);
	bool injected = fault_inject(&storm, fault_find(kind), &inj, meanwhile);

	expect_no_violation();
	return injected;
}

static void kill_some(struct storm *s, struct injection *inj)
{
	(void)inj;
	for (uint64_t n = fault_up_to(s, 2); n; n--)
		inject("racers killed", NULL);
}

/* Kills some workers while an agent is stopped, and then lets the agent continue at once. */
static void kill_some_briefly(struct storm *s, struct injection *inj)
{
	kill_some(s, inj);
	inj->lasts_ms = 0;
}

static void kill_until_agent_serves(struct storm *s, struct injection *inj)
{
	(void)s;
	RIG_WAIT((inject("racers killed", NULL), rig_serves(inj->victim)), "host %u has an agent again", inj->victim);
}

/* Returns true once in `every` kills. */
static bool is_due(unsigned *last, unsigned every)
{
	if (storm.killed.all < *last + every)
		return false;
	*last = storm.killed.all;
	return true;
}

static void next_injections(void)
{
	static unsigned racer_stopped, agent_stopped, agent_killed;

	inject("racers killed", NULL);
	if (is_due(&racer_stopped, 40))
		inject("racer stopped", kill_some);
	if (is_due(&agent_stopped, 70))
		agent_stops += inject("agent stopped", kill_some_briefly);
	if (is_due(&agent_killed, 250))
		agent_kills += inject("agent killed", kill_until_agent_serves);
}

/* ---- batches: each has new workers and records, so memory does not limit the length of a storm ---- */

static void begin_batch(enum workload_job job, unsigned workers, uint64_t grants_each)
{
	for (unsigned w = 0; w < workers; w++)
		workload_add(1 + w % HOSTS, job);
	RIG_WAIT(workload_violation() || workload_full() || workload_each_did(grants_each),
		 "every worker gets its locks");
	expect_no_violation();
}

/* Ends the workers and checks their recorded acquires. It times out if an agent has forgotten a waiter. */
static void end_batch(void)
{
	size_t n;

	workload_mark();
	RIG_WAIT(workload_violation() || workload_full() || workload_each_did(1), "every worker goes on");
	workload_end();
	expect_no_violation();
	struct history_turn *turns = workload_history(&n);
	struct history_verdict v = scenario_judge_history(turns, n, false);

	cr_assert(v.sound, "the history is NOT SOUND");
	for (unsigned key = 0; key < WORKLOAD_KEYS; key++)
		cr_assert_leq(workload_deaths_reported(key), workload_deaths(key),
			      "key %u: more deaths were told than happened", key);
	grants += v.granted;
	workload_renew();
}

static void kill_racers(unsigned kills)
{
	for (unsigned shown = 0; storm.killed.all < kills;) {
		unsigned until = MIN(kills, storm.killed.all + BATCH_KILLS);

		begin_batch(WORKLOAD_RACE, RACERS, WARM_UP);
		do
			next_injections();
		while (storm.killed.all < until && workload_turns() < BATCH_TURNS);
		end_batch();
		if (is_due(&shown, 10 * BATCH_KILLS))
			fprintf(stderr, "kills: %u of %u\n", storm.killed.all, kills);
	}
}

/* ---- checking for leaks ---- */

static unsigned descriptors(unsigned n)
{
	char path[64];
	unsigned found = 0;

	snprintf(path, sizeof(path), "/proc/%d/fd", (int)rig_agent(n).pid);
	DIR *dir = opendir(path);

	cr_assert(dir, "cannot open %s", path);
	while (readdir(dir))
		found++;
	closedir(dir);
	return found;
}

static bool is_workload_key(const struct paxshm_lock_info *info)
{
	for (unsigned key = 0; key < WORKLOAD_KEYS; key++)
		if (info->key_len == strlen(storm_key(key).text) &&
		    memcmp(info->key, storm_key(key).text, info->key_len) == 0)
			return true;
	return false;
}

/* Returns whether the tables of host n contain only idle locks with the workload's keys. */
static bool has_only_idle_locks(unsigned n)
{
	struct paxshm_lock_info info = PAXSHM_INIT(info);
	uint32_t cursor = 0, shown = 0;

	for (; paxshm_next_lock(rig_watch(n), &cursor, &info) == 1; shown++)
		if (info.flags || !is_workload_key(&info))
			return false;
	struct paxshm_status status = rig_status(n);

	return status.locks <= shown && status.waits == 0;
}

static void expect_nothing_left(const unsigned *descriptors_before)
{
	scenario_expect_no_orphans();
	for (unsigned n = 1; n <= HOSTS; n++) {
		RIG_WAIT(has_only_idle_locks(n), "host %u: a lock or a wait is left", n);
		RIG_WAIT(descriptors(n) <= descriptors_before[n], "host %u: the agent has %u descriptors, and had %u",
			 n, descriptors(n), descriptors_before[n]);
	}
}

/* ---- the report ---- */

static uint64_t deaths_reported(unsigned first_key, unsigned keys)
{
	uint64_t told = 0;

	for (unsigned key = first_key; key < first_key + keys; key++)
		told += workload_deaths_reported(key);
	return told;
}

static void report(double seconds)
{
	const unsigned *in = storm.killed.in_phase;

	fprintf(stderr, "kills: %u kills in %.1f s, %.0f a second; the history of %" PRIu64 " grants is sound\n",
		storm.killed.all, seconds, storm.killed.all / seconds, grants);
	fprintf(stderr,
		"kills: %u while starting, %u idle, %u waiting (%u of them held another lock), %u holding, %u "
		"releasing\n",
		in[WORKLOAD_STARTING], in[WORKLOAD_IDLE], in[WORKLOAD_WAITING], storm.killed.waiting_holders,
		in[WORKLOAD_HOLDING], in[WORKLOAD_RELEASING]);
	fprintf(stderr,
		"kills: deaths were told %" PRIu64 " times for hot keys, and %" PRIu64 " times for private ones\n",
		deaths_reported(0, WORKLOAD_HOT_KEYS), deaths_reported(WORKLOAD_HOT_KEYS, WORKLOAD_COLD_KEYS));
	fprintf(stderr, "kills: %u racers stopped, %u of them holders: %u others went on, and %u waited for them\n",
		storm.stopped.all, storm.stopped.holders, storm.stopped.went_on, storm.stopped.waited);
	fprintf(stderr, "kills: %u agents stopped, %u killed\n", agent_stops, agent_kills);
}

/* Fails as inconclusive unless each kind of kill and stop has happened. */
static void expect_eventful(void)
{
	const unsigned *in = storm.killed.in_phase;

	cr_assert(in[WORKLOAD_WAITING] && storm.killed.waiting_holders && in[WORKLOAD_HOLDING] &&
			  in[WORKLOAD_RELEASING],
		  "inconclusive: nobody was killed in some phase");
	cr_assert(deaths_reported(0, WORKLOAD_HOT_KEYS), "inconclusive: no holder of a hot key was told of a death");
	cr_assert(storm.stopped.holders && storm.stopped.went_on && storm.stopped.waited,
		  "inconclusive: too few stops");
	cr_assert(agent_stops && agent_kills, "inconclusive: no agent was stopped, or none killed");
}

Test(kills, sixteen_processes_on_three_agents)
{
	unsigned kills = (unsigned)scenario_setting("KILLS", KILLS), descriptors_before[HOSTS + 1];

	seed = scenario_seed("KILLS_SEED");
	fprintf(stderr, "kills: the same choices again: make test ONLY=kills KILLS=%u KILLS_SEED=%" PRIu64 "\n", kills,
		seed);
	alarm(WATCHDOG_S);
	rig_start(&(struct rig_plan){ .voters = HOSTS, .settings = SETTINGS, .loop[HOSTS] = "epoll" });
	for (unsigned n = 1; n <= HOSTS; n++)
		descriptors_before[n] = descriptors(n);
	workload_begin(ROOM, false, seed, (struct account){ 0 });
	rig->explain = workload_explain;
	uint64_t began_ns = fault_now_ns();

	kill_racers(kills);
	double seconds = (double)(fault_now_ns() - began_ns) / NS_PER_S;

	begin_batch(WORKLOAD_SWEEP, HOSTS, WORKLOAD_KEYS); /* every host must be able to acquire every lock */
	end_batch();
	expect_nothing_left(descriptors_before);
	report(seconds);
	if (kills >= KILLS)
		expect_eventful();
	rig_end();
}
