/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/storm/course.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/space.h"
#include "tests/storm/by_rdma.h"
#include "tests/storm/crew.h"
#include "tests/storm/fault.h"
#include "tests/storm/history.h"
#include "tests/storm/hostile.h"
#include "tests/storm/overlap.h"
#include "tests/storm/permanent.h"
#include "tests/storm/tally.h"

/* Whether locks come free by the end of a host's lease. Without that, a host that is gone keeps its locks until it is back. */
#define LEASES true

#define SECONDS 20u
#define HOST_LEASE_MS 1000u
#define ROOM ((size_t)4 << 20) /* turns; taken as they are used */
#define RATE 200u              /* operations a second: slower, and the run says nothing */
#define EACH_AFTERWARDS 5      /* grants to every program once all is made good */
#define ROUNDS 20              /* to make up for kinds that never came off */
#define BRIEF_SLOWNESS 20u     /* of the programs in a brief storm, which is to cost little processor time */
#define WATCHDOG_S 400u
#define SPACES_SETTINGS \
	"locks = 1024\nspaces = 4\ndefault_space = user\nspace \"user\" { locks = 1024  sessions = 64 }\n"

static struct storm storm;
static struct tally tally;
static bool is_brief;

uint64_t course_setting(const char *variable, uint64_t otherwise)
{
	const char *value = getenv(variable);

	return value && *value ? strtoull(value, NULL, 0) : otherwise;
}

uint64_t course_seed(const char *variable)
{
	uint32_t random = 0;

	cr_assert_eq(getrandom(&random, sizeof(random), 0), sizeof(random));
	return course_setting(variable, random);
}

/* ---- the course of a storm ---- */

static void expect_whole(void)
{
	if (named_broken())
		permanent_explain();
	crew_expect_whole();
	cr_assert_null(named_broken(), "%s", named_broken());
}

static void keep(const struct blow *b)
{
	cr_assert_lt(tally.n_blows, TALLY_BLOWS);
	tally.blows[tally.n_blows++] = *b;
	permanent_harm(b->spares_all ? 0 : b->sick);
	named_tend();
	permanent_tend();
	hostile_tend();
	expect_whole();
}

static const struct fault *some_light_fault(struct storm *s)
{
	const struct fault *f;

	do
		f = &faults[fault_up_to(s, n_faults - 1)];
	while (!f->light || !fault_possible(s, f));
	return f;
}

/* Every third time one comes on top of another. */
static void on_top(struct storm *s, struct blow *below)
{
	const struct fault *f = some_light_fault(s);
	struct blow b;

	if (fault_up_to(s, 2) || f == below->fault || !fault_strike(s, f, &b, NULL))
		return;
	below->topped = true;
	b.sick |= below->sick;
	b.quiet = below->quiet;
	b.topped = true;
	keep(&b);
}

/* Programs die more often than machines: between two blows there are others. */
static void in_between(struct storm *s)
{
	struct blow b;

	storm.leader = 0;
	for (uint64_t n = is_brief ? 0 : fault_up_to(s, 2); n; n--)
		if (fault_strike(s, some_light_fault(s), &b, NULL))
			keep(&b);
}

/* Mostly from quiet: all hosts are served, and it is known who leads. */
static void between_blows(void)
{
	storm.leader = 0;
	if (!is_brief && fault_up_to(&storm, 3) == 0)
		return;
	rig_settle(0);
	by_rdma_restore();
	crew_mark();
	RIG_WAIT(crew_broken() || crew_full() || crew_probes_did(2), "every host is served again");
	permanent_calm();
	storm.leader = rig_leader();
	usleep((useconds_t)fault_up_to(&storm, 200) * 1000);
}

/* To happen in this storm. */
static bool wanted(unsigned kind)
{
	const char *only = getenv("STORM_ONLY");

	if (is_brief && !faults[kind].needs_starters && !faults[kind].needs_spaces)
		return false;
	return fault_possible(&storm, &faults[kind]) && (!only || strstr(faults[kind].name, only));
}

static bool seen(unsigned kind)
{
	for (unsigned i = 0; i < tally.n_blows; i++)
		if (tally.blows[i].fault == &faults[kind])
			return by_rdma_met(&faults[kind]);
	return false;
}

/* There is room for more turns, and for the blows of a round. */
static bool room_left(void)
{
	return !crew_full() && tally.n_blows + 8 * FAULT_GROUP < TALLY_BLOWS;
}

/* All kinds once, in random order, but for those that did not come off; or those alone that never happened so far. */
static void one_round(uint64_t until_ns, bool only_new)
{
	unsigned order[FAULT_KINDS], n = 0;
	struct blow b;

	for (unsigned i = 0; i < n_faults; i++)
		if (wanted(i) && !(only_new && seen(i)))
			order[n++] = i;
	for (; n && room_left() && fault_now_ns() < until_ns; n--) {
		unsigned at = (unsigned)fault_up_to(&storm, n - 1), kind = order[at];

		order[at] = order[n - 1];
		between_blows();
		by_rdma_before_blow();
		if (fault_strike(&storm, &faults[kind], &b, on_top)) {
			by_rdma_after_blow(&b);
			keep(&b);
		}
		in_between(&storm);
	}
}

/* The name of one that never happened, or NULL. */
static const char *kind_missing(void)
{
	for (unsigned i = 0; i < n_faults; i++)
		if (wanted(i) && !seen(i))
			return faults[i].name;
	return NULL;
}

static bool names_go_on(void)
{
	named_tend();
	return named_broken() || named_each_did(EACH_AFTERWARDS);
}

/* When a majority is healthy and connected, every operation finishes. */
static void expect_all_to_finish(void)
{
	hostile_end();
	rig_settle(0);
	named_mark();
	crew_mark();
	RIG_WAIT(crew_broken() || crew_full() || crew_each_did(EACH_AFTERWARDS), "every program goes on");
	RIG_WAIT(names_go_on(), "whoever looks for a name has answers");
	expect_whole();
	permanent_calm();
	permanent_end();
	named_end();
	crew_end();
	expect_whole();
}

static bool is_empty(unsigned n)
{
	struct paxshm_lock_info info = PAXSHM_INIT(info);
	uint32_t cursor = 0;
	int rc;

	while ((rc = paxshm_next_lock(rig_watch(n), &cursor, &info)) == 1)
		if (info.owner.host_id || info.waiting || (info.limit && info.holders))
			return false;
	return rc == 0;
}

void course_expect_no_orphans(void)
{
	for (unsigned n = 1; n <= rig->n; n++) {
		RIG_WAIT(is_empty(n), "host %u: a lock is owned, and nobody is there", n);
		RIG_WAIT(rig_status(n).sessions == 1, "host %u: a session is left", n);
	}
}

/* ---- the verdict ---- */

static void append(FILE *file, const char *what, const struct tally_times *times)
{
	for (unsigned i = 0; i < times->n; i++)
		fprintf(file, "%s\t%llu\n", what, (unsigned long long)(times->ns[i] / NS_PER_MS));
}

static void save_times(void)
{
	const char *path = getenv("STORM_TIMES");
	FILE *file = path && *path ? fopen(path, "ae") : NULL;

	if (!file)
		return;
	for (unsigned k = 0; k < n_faults; k++) {
		char what[96];

		snprintf(what, sizeof(what), "leader lost: %s", faults[k].name);
		append(file, what, &tally.kinds[k].failovers);
		snprintf(what, sizeof(what), "waited: %s", faults[k].name);
		append(file, what, &tally.kinds[k].waits);
	}
	append(file, "locks freed", &tally.freed);
	fclose(file);
}

struct history_verdict course_judge_history(struct history_turn *turns, size_t n, bool leases)
{
	struct history_verdict v = history_judge(turns, n, leases);
	char words[1024];

	for (unsigned fault = 0; fault < HISTORY_FAULTS; fault++)
		if (v.faults[fault] && history_describe(&v, fault, words, sizeof(words)) > 0)
			fprintf(stderr, "storm: %s\n", words);
	return v;
}

static struct overlap_verdict judge_overlaps(struct history_turn *turns, size_t n)
{
	struct overlap_verdict v = overlap_judge(turns, n, LEASES);

	fprintf(stderr, "storm: %zu permits, %zu of them the last free one; %zu conversions, %zu values read\n",
		v.permits, v.filled, v.conversions, v.values);
	if (v.fault)
		fprintf(stderr, "storm: %s\n", v.text);
	return v;
}

static struct draw_verdict judge_draws(void)
{
	size_t n;
	struct draw *draws = crew_draws(&n);
	struct draw_verdict v = draw_judge(draws, n);

	fprintf(stderr, "storm: %zu numbers drawn in %u eras; %zu draws found no counter, %zu failed otherwise\n",
		v.numbers, v.eras, v.missing, v.failed);
	if (v.fault)
		fprintf(stderr, "storm: %s\n", v.text);
	return v;
}

static bool had_power_cut(void)
{
	for (unsigned i = 0; i < tally.n_blows; i++)
		if (tally.blows[i].dark)
			return true;
	return false;
}

/* The programs take their locks in order. */
static void expect_no_deadlock(void)
{
	for (unsigned n = 1; n <= rig->n; n++)
		cr_assert_eq(rig_log_count(n, "event=deadlock"), 0, "host %u has logged a deadlock", n);
}

static void judge(uint64_t took_ns)
{
	size_t n;
	struct history_turn *turns = crew_history(&n);

	tally_count(&tally, turns, n);
	struct overlap_verdict overlaps = judge_overlaps(turns, n);
	struct draw_verdict draws = judge_draws();
	struct history_verdict v = course_judge_history(turns, n, LEASES);
	tally_count_freed(&tally, turns, v.granted);
	tally_print(&tally);
	save_times();
	tally_free(&tally);
	size_t rate = v.operations * NS_PER_S / took_ns;

	fprintf(stderr,
		"storm: %zu operations, %zu a second; %zu exclusive grants, %zu refusals, %zu outcomes unknown, %zu "
		"owners "
		"killed, %zu locks lost, %llu suspended, %llu of them resumed\n",
		v.operations, rate, v.granted, v.refused, v.unknown, v.killed_owners, v.lost,
		(unsigned long long)crew_suspensions(0), (unsigned long long)crew_resumptions());
	bool sound = v.sound && !overlaps.fault && !draws.fault;

	fprintf(stderr, "storm: the history is %s\n", sound ? "sound" : "NOT SOUND");
	cr_assert(sound);
	expect_no_deadlock();
	cr_assert_geq(rate, is_brief ? RATE / BRIEF_SLOWNESS : RATE, "void: too few operations");
	if (is_brief)
		return;
	cr_assert_gt(v.killed_owners, 0, "void: no owner was killed");
	cr_assert_gt(overlaps.filled, 0, "void: no semaphore was ever full");
	cr_assert(overlaps.conversions && overlaps.values, "void: no lock was converted, or no value read");
	cr_assert_gt(draws.eras, had_power_cut(), "void: no numbers were drawn, or none after a power cut");
	named_expect_effect();
}

static void explain(void)
{
	crew_explain();
	named_explain();
	permanent_explain();
	hostile_explain();
}

/* By the log of whichever host led. */
static bool relay_has_served(void)
{
	for (unsigned n = 1; n <= rig->n; n++)
		if (rig_log_count(n, "event=relay.chosen"))
			return true;
	return false;
}

static void start_hosts(const struct course *c, uint64_t seed)
{
	static char settings[512];
	const char *no_netns = rig_why_no_netns(), *rdma = getenv("STORM_RDMA");
	char said[512] = "";

	/* With one processor, a real-time agent that starts would keep the kernel's RDMA device from working, for all
	 * hosts. */
	snprintf(settings, sizeof(settings), "host_lease_ms = %u\nrelay_group = %u\n%s%s", HOST_LEASE_MS,
		 COURSE_RELAY_GROUP, rdma ? "priority = normal\n" : "", c->user.uid ? SPACES_SETTINGS : "");
	rig_start(&(struct rig_plan){
		.voters = c->voters, .observers = c->observers, .netns = !no_netns, .settings = settings });
	by_rdma_begin(rdma);
	if (!no_netns && !cut_possible(said, sizeof(said)))
		no_netns = said;
	cr_assert(!rdma || !no_netns, "void: RDMA cannot be cut: %s", no_netns);
	storm = (struct storm){ .random = seed,
				.netns = !no_netns,
				.leases = LEASES,
				.starters = c->starters,
				.spaces = c->user.uid != 0,
				.host_lease_ms = HOST_LEASE_MS,
				.voting = ((1u << c->voters) - 1) << 1 };
	fprintf(stderr, "storm: %u voters, %u observers%s%s, seed %llu; %s%s\n", c->voters, c->observers,
		storm.starters ? ", starters" : "", storm.spaces ? ", spaces" : "", (unsigned long long)seed,
		no_netns ? "links are not cut, only processes struck: " : "in network namespaces",
		no_netns ? no_netns : "");
}

static void enter_space(struct account user)
{
	char space[PAXSHM_NAME_BYTES];

	cr_assert_eq(chmod(rig->dir, 0755), 0);
	snprintf(space, sizeof(space), SPACE_USER_PREFIX "%u", (unsigned)user.uid);
	rig_enter_space(space);
}

static void start_programs(const struct course *c, uint64_t seed)
{
	unsigned slowness = is_brief ? BRIEF_SLOWNESS : 1;

	if (storm.spaces)
		enter_space(c->user);
	crew_begin(ROOM, LEASES, seed, c->user);
	crew_slow_down(slowness);
	named_begin(seed, c->user, c->starters, slowness);
	if (c->starters)
		permanent_begin(seed);
	rig->explain = explain;
	for (unsigned n = 1; n <= rig->n; n++) {
		crew_hire(n, CREW_PROBE);
		crew_hire(n, CREW_HOT);
		if (is_brief)
			continue;
		crew_hire(n, CREW_COLD);
		crew_hire(n, CREW_HOT);
		for (unsigned i = 0; i < 2; i++) { /* so that one agent has several permits, and draws that overlap */
			crew_hire(n, CREW_PERMIT);
			crew_hire(n, CREW_COUNT);
		}
	}
	RIG_WAIT(crew_broken() || crew_each_did(EACH_AFTERWARDS), "every program begins");
	permanent_calm();
	if (storm.spaces)
		hostile_begin(c->hostile, seed);
}

bool course_is_brief(void)
{
	return course_setting("STORM_BRIEF", 0);
}

void course_run(const struct course *course)
{
	is_brief = (course->starters || course->user.uid) && course_is_brief();
	uint64_t seed = course_seed("STORM_SEED");
	uint64_t seconds = is_brief ? 0 : course_setting("STORM_SECONDS", SECONDS);

	alarm((unsigned)seconds + WATCHDOG_S);
	start_hosts(course, seed);
	start_programs(course, seed);
	uint64_t begin = fault_now_ns();

	while (room_left() && fault_now_ns() < begin + seconds * NS_PER_S)
		one_round(begin + seconds * NS_PER_S, false);
	for (unsigned turn = 0; turn < ROUNDS && kind_missing(); turn++)
		one_round(NEVER, true);
	expect_all_to_finish();
	uint64_t took = fault_now_ns() - begin;

	course_expect_no_orphans();
	by_rdma_judge();
	judge(took);
	cr_assert_null(kind_missing(), "void: never happened: %s", kind_missing());
	cr_assert(course->observers <= COURSE_RELAY_GROUP || relay_has_served(),
		  "void: no host was fed through a relay");
	rig_end();
}
