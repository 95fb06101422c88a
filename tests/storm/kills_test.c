/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The storm of kills: sixteen racers on three hosts are killed at any instruction, and replaced at once. Now and then a
 * racer is stopped, or an agent is stopped or killed, while the kills go on. No lease ends, so no lock may be lost.
 *
 *	KILLS=n        so many kills
 *	KILLS_SEED=n   the same choices in the same blow (which racer they hit depends on the machine)
 */
#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tests/storm/course.h"
#include "tests/storm/fault.h"
#include "tests/storm/key.h"

COURSE_SUITE(kills);

#define KILLS 2000u
#define HOSTS 3u
#define RACERS 16u
#define SETTINGS "host_lease_ms = 10000\nsessions = 64\n" /* with so few sessions, leaked ones show soon */
#define ROOM ((size_t)4 << 20)                            /* turns */
#define CHAPTER_KILLS 500u
#define CHAPTER_TURNS (ROOM / 8)
#define WARM_UP 20 /* grants to every racer before the first kill of a chapter */
#define WATCHDOG_S 120

static struct storm storm = { .racers = true };
static uint64_t seed, grants;
static unsigned agent_kills, agent_stops;

static void expect_whole(void)
{
	if (crew_broken())
		crew_explain();
	crew_expect_whole();
	alarm(WATCHDOG_S);
}

/* ---- blows ---- */

/* Each blow has its own random numbers, so how many of them one blow has used does not change the next. */
static bool strike(const char *kind, void (*meanwhile)(struct storm *s, struct blow *b))
{
	struct blow b;

	storm.random = hash_mix(seed++);
	bool struck = fault_strike(&storm, fault_find(kind), &b, meanwhile);

	expect_whole();
	return struck;
}

static void kill_some(struct storm *s, struct blow *b)
{
	(void)b;
	for (uint64_t n = fault_up_to(s, 2); n; n--)
		strike("racers killed", NULL);
}

/* The agent is stopped only for the time of these kills. */
static void kill_some_briefly(struct storm *s, struct blow *b)
{
	kill_some(s, b);
	b->lasts_ms = 0;
}

static void kill_until_agent_serves(struct storm *s, struct blow *b)
{
	(void)s;
	RIG_WAIT((strike("racers killed", NULL), rig_serves(b->victim)), "host %u has an agent again", b->victim);
}

/* True once in `every` kills. */
static bool is_due(unsigned *last, unsigned every)
{
	if (storm.killed.all < *last + every)
		return false;
	*last = storm.killed.all;
	return true;
}

static void next_blows(void)
{
	static unsigned racer_stopped, agent_stopped, agent_killed;

	strike("racers killed", NULL);
	if (is_due(&racer_stopped, 40))
		strike("racer stopped", kill_some);
	if (is_due(&agent_stopped, 70))
		agent_stops += strike("agent stopped", kill_some_briefly);
	if (is_due(&agent_killed, 250))
		agent_kills += strike("agent killed", kill_until_agent_serves);
}

/* ---- chapters: each has its own crew and history, so a storm may be of any length ---- */

static void begin_chapter(enum crew_job job, unsigned workers, uint64_t grants_each)
{
	for (unsigned w = 0; w < workers; w++)
		crew_hire(1 + w % HOSTS, job);
	RIG_WAIT(crew_broken() || crew_full() || crew_each_did(grants_each), "every worker gets its locks");
	expect_whole();
}

/* A waiter that was forgotten does not end. */
static void end_chapter(void)
{
	size_t n;

	crew_mark();
	RIG_WAIT(crew_broken() || crew_full() || crew_each_did(1), "every worker goes on");
	crew_end();
	expect_whole();
	struct history_turn *turns = crew_history(&n);
	struct history_verdict v = course_judge_history(turns, n, false);

	cr_assert(v.sound, "the history is NOT SOUND");
	for (unsigned key = 0; key < CREW_KEYS; key++)
		cr_assert_leq(crew_deaths_told(key), crew_deaths(key), "key %u: more deaths were told than happened",
			      key);
	grants += v.granted;
	crew_renew();
}

static void kill_racers(unsigned kills)
{
	for (unsigned shown = 0; storm.killed.all < kills;) {
		unsigned until = MIN(kills, storm.killed.all + CHAPTER_KILLS);

		begin_chapter(CREW_RACE, RACERS, WARM_UP);
		do
			next_blows();
		while (storm.killed.all < until && crew_turns() < CHAPTER_TURNS);
		end_chapter();
		if (is_due(&shown, 10 * CHAPTER_KILLS))
			fprintf(stderr, "kills: %u of %u\n", storm.killed.all, kills);
	}
}

/* ---- what is left ---- */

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

static bool is_crews_key(const struct paxshm_lock_info *info)
{
	for (unsigned key = 0; key < CREW_KEYS; key++)
		if (info->key_len == strlen(storm_key(key).text) &&
		    memcmp(info->key, storm_key(key).text, info->key_len) == 0)
			return true;
	return false;
}

/* Whether the tables of host n have nothing but idle locks of the crew. */
static bool has_only_idle_locks(unsigned n)
{
	struct paxshm_lock_info info = PAXSHM_INIT(info);
	uint32_t cursor = 0, shown = 0;

	for (; paxshm_next_lock(rig_watch(n), &cursor, &info) == 1; shown++)
		if (info.flags || !is_crews_key(&info))
			return false;
	struct paxshm_status status = rig_status(n);

	return status.locks <= shown && status.waits == 0;
}

static void expect_nothing_left(const unsigned *descriptors_before)
{
	course_expect_no_orphans();
	for (unsigned n = 1; n <= HOSTS; n++) {
		RIG_WAIT(has_only_idle_locks(n), "host %u: a lock or a wait is left", n);
		RIG_WAIT(descriptors(n) <= descriptors_before[n], "host %u: the agent has %u descriptors, and had %u",
			 n, descriptors(n), descriptors_before[n]);
	}
}

/* ---- the report ---- */

static uint64_t deaths_told(unsigned first_key, unsigned keys)
{
	uint64_t told = 0;

	for (unsigned key = first_key; key < first_key + keys; key++)
		told += crew_deaths_told(key);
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
		in[CREW_STARTING], in[CREW_IDLE], in[CREW_WAITING], storm.killed.waiting_holders, in[CREW_HOLDING],
		in[CREW_RELEASING]);
	fprintf(stderr,
		"kills: deaths were told %" PRIu64 " times for hot keys, and %" PRIu64 " times for private ones\n",
		deaths_told(0, CREW_HOT_KEYS), deaths_told(CREW_HOT_KEYS, CREW_COLD_KEYS));
	fprintf(stderr, "kills: %u racers stopped, %u of them holders: %u others went on, and %u waited for them\n",
		storm.stopped.all, storm.stopped.holders, storm.stopped.went_on, storm.stopped.waited);
	fprintf(stderr, "kills: %u agents stopped, %u killed\n", agent_stops, agent_kills);
}

/* A run in which something never happened proves nothing. */
static void expect_eventful(void)
{
	const unsigned *in = storm.killed.in_phase;

	cr_assert(in[CREW_WAITING] && storm.killed.waiting_holders && in[CREW_HOLDING] && in[CREW_RELEASING],
		  "void: nobody was killed in some phase");
	cr_assert(deaths_told(0, CREW_HOT_KEYS), "void: no holder of a hot key was told of a death");
	cr_assert(storm.stopped.holders && storm.stopped.went_on && storm.stopped.waited, "void: too few stops");
	cr_assert(agent_stops && agent_kills, "void: no agent was stopped, or none killed");
}

Test(kills, sixteen_processes_on_three_agents)
{
	unsigned kills = (unsigned)course_setting("KILLS", KILLS), descriptors_before[HOSTS + 1];

	seed = course_seed("KILLS_SEED");
	fprintf(stderr, "kills: the same choices again: make kills KILLS=%u KILLS_SEED=%" PRIu64 "\n", kills, seed);
	alarm(WATCHDOG_S);
	rig_start(&(struct rig_plan){ .voters = HOSTS, .settings = SETTINGS, .loop[HOSTS] = "epoll" });
	for (unsigned n = 1; n <= HOSTS; n++)
		descriptors_before[n] = descriptors(n);
	crew_begin(ROOM, false, seed, (struct account){ 0 });
	rig->explain = crew_explain;
	uint64_t began_ns = fault_now_ns();

	kill_racers(kills);
	double seconds = (double)(fault_now_ns() - began_ns) / NS_PER_S;

	begin_chapter(CREW_SWEEP, HOSTS, CREW_KEYS); /* every lock can be had on every host */
	end_chapter();
	expect_nothing_left(descriptors_before);
	report(seconds);
	if (kills >= KILLS)
		expect_eventful();
	rig_end();
}
