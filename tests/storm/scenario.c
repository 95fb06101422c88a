/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/storm/scenario.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/space.h"
#include "tests/storm/by_rdma.h"
#include "tests/storm/workload.h"
#include "tests/storm/fault.h"
#include "tests/storm/fenced.h"
#include "tests/storm/history.h"
#include "tests/storm/hostile.h"
#include "tests/storm/overlap.h"
#include "tests/storm/permanent.h"
#include "tests/storm/tally.h"

/* These storms let host leases expire, so a lock can become free although its holder has not released it. */
#define LEASES true

#define SECONDS 20u
#define HOST_LEASE_MS 1000u
#define ROOM ((size_t)4 << 20) /* the most acquires that can be recorded; pages are allocated on use */
#define RATE 200u              /* operations a second below which a run is inconclusive */
#define EACH_AFTERWARDS 5      /* grants that every worker must get after the last fault */
#define ROUNDS 20              /* the most extra passes over the kinds of fault that have not happened yet */
#define BRIEF_SLOWNESS 20u     /* STORM_BRIEF multiplies the workers' pauses by this, to save processor time */
#define WATCHDOG_S 400u
#define SPACES_SETTINGS \
	"locks = 1024\nspaces = 4\ndefault_space = user\nspace \"user\" { locks = 1024  sessions = 64 }\n"

static struct storm storm;
static struct tally tally;
static bool is_brief;
static unsigned fence_kills;

uint64_t scenario_setting(const char *variable, uint64_t otherwise)
{
	const char *value = getenv(variable);

	return value && *value ? strtoull(value, NULL, 0) : otherwise;
}

uint64_t scenario_seed(const char *variable)
{
	uint32_t random = 0;

	cr_assert_eq(getrandom(&random, sizeof(random), 0), sizeof(random));
	return scenario_setting(variable, random);
}

/* ---- injecting faults ---- */

static void expect_no_violation(void)
{
	if (named_violation())
		permanent_explain();
	workload_expect_no_violation();
	cr_assert_null(named_violation(), "%s", named_violation());
}

static void keep(const struct injection *inj)
{
	cr_assert_lt(tally.n_injections, TALLY_INJECTIONS);
	tally.injections[tally.n_injections++] = *inj;
	permanent_note_fault(inj->spares_all ? 0 : inj->affected);
	named_restart_exited();
	permanent_restart_starters();
	hostile_update_targets();
	expect_no_violation();
}

static const struct fault *some_minor_fault(struct storm *s)
{
	const struct fault *f;

	do
		f = &faults[fault_up_to(s, n_faults - 1)];
	while (!f->can_overlap || !fault_possible(s, f));
	return f;
}

/* With a chance of one in three, injects a second fault while the fault `below` lasts. */
static void maybe_overlap(struct storm *s, struct injection *below)
{
	const struct fault *f = some_minor_fault(s);
	struct injection inj;

	if (fault_up_to(s, 2) || f == below->fault || !fault_inject(s, f, &inj, NULL))
		return;
	below->overlapped = true;
	inj.affected |= below->affected;
	inj.quiet = below->quiet;
	inj.overlapped = true;
	keep(&inj);
}

/* Injects up to two minor faults between two major ones, because programs die more often than machines. */
static void in_between(struct storm *s)
{
	struct injection inj;

	storm.leader = 0;
	for (uint64_t n = is_brief ? 0 : fault_up_to(s, 2); n; n--)
		if (fault_inject(s, some_minor_fault(s), &inj, NULL))
			keep(&inj);
}

/* Waits until all hosts get grants and the leader is known. Without STORM_BRIEF, it skips one wait in four. */
static void between_injections(void)
{
	storm.leader = 0;
	if (!is_brief && fault_up_to(&storm, 3) == 0)
		return;
	rig_settle(0);
	by_rdma_restore();
	workload_mark();
	RIG_WAIT(workload_violation() || workload_full() || workload_probes_did(2), "every host is served again");
	permanent_verify();
	storm.leader = rig_leader();
	usleep((useconds_t)fault_up_to(&storm, 200) * 1000);
}

/* Returns whether this storm must inject this kind of fault. */
static bool wanted(unsigned kind)
{
	const char *only = getenv("STORM_ONLY");

	if (is_brief && !faults[kind].needs_starters && !faults[kind].needs_spaces)
		return false;
	return fault_possible(&storm, &faults[kind]) && (!only || strstr(faults[kind].name, only));
}

static bool seen(unsigned kind)
{
	for (unsigned i = 0; i < tally.n_injections; i++)
		if (tally.injections[i].fault == &faults[kind])
			return by_rdma_was_hit(&faults[kind]);
	return false;
}

/* Returns whether there is space to record more acquires, and one more round of faults. */
static bool room_left(void)
{
	return !workload_full() && tally.n_injections + 8 * FAULT_GROUP < TALLY_INJECTIONS;
}

/* Tries each wanted kind of fault once, in random order. With `only_new`, it skips the kinds that have happened. */
static void one_round(uint64_t until_ns, bool only_new)
{
	unsigned order[FAULT_KINDS], n = 0;
	struct injection inj;

	for (unsigned i = 0; i < n_faults; i++)
		if (wanted(i) && !(only_new && seen(i)))
			order[n++] = i;
	for (; n && room_left() && fault_now_ns() < until_ns; n--) {
		unsigned at = (unsigned)fault_up_to(&storm, n - 1), kind = order[at];

		order[at] = order[n - 1];
		between_injections();
		by_rdma_before_injection();
		if (fault_inject(&storm, &faults[kind], &inj, maybe_overlap)) {
			by_rdma_after_injection(&inj);
			keep(&inj);
		}
		in_between(&storm);
	}
}

/* Returns the name of a wanted kind of fault that was never injected, or NULL. */
static const char *kind_missing(void)
{
	for (unsigned i = 0; i < n_faults; i++)
		if (wanted(i) && !seen(i))
			return faults[i].name;
	return NULL;
}

static bool names_go_on(void)
{
	named_restart_exited();
	return named_violation() || named_each_did(EACH_AFTERWARDS);
}

/* Checks liveness after the last fault: every worker and caller makes progress, and then ends cleanly. */
static void expect_all_to_finish(void)
{
	hostile_end();
	rig_settle(0);
	named_mark();
	workload_mark();
	RIG_WAIT(workload_violation() || workload_full() || workload_each_did(EACH_AFTERWARDS),
		 "every program goes on");
	RIG_WAIT(names_go_on(), "every caller gets answers");
	expect_no_violation();
	permanent_verify();
	permanent_end();
	named_end();
	fence_kills = fenced_end();
	workload_end();
	expect_no_violation();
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

void scenario_expect_no_orphans(void)
{
	for (unsigned n = 1; n <= rig->n; n++) {
		RIG_WAIT(is_empty(n), "host %u: a lock is held after all programs have ended", n);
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

struct history_verdict scenario_judge_history(struct history_turn *turns, size_t n, bool leases)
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
	struct draw *draws = workload_draws(&n);
	struct draw_verdict v = draw_judge(draws, n);

	fprintf(stderr, "storm: %zu numbers drawn in %u eras; %zu draws found no counter, %zu failed otherwise\n",
		v.numbers, v.eras, v.missing, v.failed);
	if (v.fault)
		fprintf(stderr, "storm: %s\n", v.text);
	return v;
}

static bool had_power_cut(void)
{
	for (unsigned i = 0; i < tally.n_injections; i++)
		if (tally.injections[i].powered_off)
			return true;
	return false;
}

/* Expects no deadlock in the agents' logs. Workers take nested locks in the order of the keys, so none can be real. */
static void expect_no_deadlock(void)
{
	for (unsigned n = 1; n <= rig->n; n++)
		cr_assert_eq(rig_log_count(n, "event=deadlock"), 0, "host %u has logged a deadlock", n);
}

static void judge(uint64_t took_ns)
{
	size_t n;
	struct history_turn *turns = workload_history(&n);

	tally_count(&tally, turns, n);
	struct overlap_verdict overlaps = judge_overlaps(turns, n);
	struct draw_verdict draws = judge_draws();
	struct history_verdict v = scenario_judge_history(turns, n, LEASES);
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
		(unsigned long long)workload_suspensions(0), (unsigned long long)workload_resumptions());
	bool sound = v.sound && !overlaps.fault && !draws.fault;

	fprintf(stderr, "storm: the history is %s\n", sound ? "sound" : "NOT SOUND");
	cr_assert(sound);
	expect_no_deadlock();
	cr_assert_geq(rate, is_brief ? RATE / BRIEF_SLOWNESS : RATE, "inconclusive: too few operations");
	if (is_brief)
		return;
	cr_assert_gt(v.killed_owners, 0, "inconclusive: no owner was killed");
	cr_assert(fence_kills || getenv("STORM_ONLY"), "inconclusive: the fence killed no program");
	cr_assert_gt(overlaps.filled, 0, "inconclusive: no semaphore was ever full");
	cr_assert(overlaps.conversions && overlaps.values, "inconclusive: no lock was converted, or no value read");
	cr_assert_gt(draws.eras, had_power_cut(), "inconclusive: no numbers were drawn, or none after a power cut");
	named_expect_effect();
}

static void explain(void)
{
	workload_explain();
	named_explain();
	permanent_explain();
	hostile_explain();
}

/* Returns whether any leader has logged the choice of a relay. */
static bool relay_has_served(void)
{
	for (unsigned n = 1; n <= rig->n; n++)
		if (rig_log_count(n, "event=relay.chosen"))
			return true;
	return false;
}

static void start_hosts(const struct scenario *c, uint64_t seed)
{
	static char settings[512];
	const char *no_netns = rig_why_no_netns(), *rdma = getenv("STORM_RDMA");
	char said[512] = "";

	/* With RDMA, run the agents at normal priority. That storm's virtual machine has one processor, and a starting
	 * real-time agent would starve the kernel's RDMA device, which all hosts share. */
	snprintf(settings, sizeof(settings), "host_lease_ms = %u\nrelay_group = %u\n%s%s", HOST_LEASE_MS,
		 SCENARIO_RELAY_GROUP, rdma ? "priority = normal\n" : "", c->user.uid ? SPACES_SETTINGS : "");
	rig_start(&(struct rig_plan){
		.voters = c->voters, .observers = c->observers, .netns = !no_netns, .settings = settings });
	by_rdma_begin(rdma);
	if (!no_netns && !cut_possible(said, sizeof(said)))
		no_netns = said;
	cr_assert(!rdma || !no_netns, "inconclusive: RDMA cannot be cut: %s", no_netns);
	storm = (struct storm){ .random = seed,
				.netns = !no_netns,
				.leases = LEASES,
				.starters = c->starters,
				.spaces = c->user.uid != 0,
				.host_lease_ms = HOST_LEASE_MS,
				.voting = ((1u << c->voters) - 1) << 1 };
	fprintf(stderr, "storm: %u voters, %u observers%s%s, seed %llu; %s%s\n", c->voters, c->observers,
		storm.starters ? ", starters" : "", storm.spaces ? ", spaces" : "", (unsigned long long)seed,
		no_netns ? "links are not cut, only processes are hit: " : "in network namespaces",
		no_netns ? no_netns : "");
}

static void enter_space(struct account user)
{
	char space[PAXSHM_NAME_BYTES];

	cr_assert_eq(chmod(rig->dir, 0755), 0);
	snprintf(space, sizeof(space), SPACE_USER_PREFIX "%u", (unsigned)user.uid);
	rig_enter_space(space);
}

static void start_programs(const struct scenario *c, uint64_t seed)
{
	unsigned slowness = is_brief ? BRIEF_SLOWNESS : 1;

	if (storm.spaces)
		enter_space(c->user);
	workload_begin(ROOM, LEASES, seed, c->user);
	workload_slow_down(slowness);
	fenced_begin(c->user, HOST_LEASE_MS);
	named_begin(seed, c->user, c->starters, slowness);
	if (c->starters)
		permanent_begin(seed);
	rig->explain = explain;
	for (unsigned n = 1; n <= rig->n; n++) {
		workload_add(n, WORKLOAD_PROBE);
		workload_add(n, WORKLOAD_HOT);
		if (is_brief)
			continue;
		workload_add(n, WORKLOAD_COLD);
		workload_add(n, WORKLOAD_HOT);
		for (unsigned i = 0; i < 2; i++) { /* add two of each, so that an agent sees concurrent requests */
			workload_add(n, WORKLOAD_PERMIT);
			workload_add(n, WORKLOAD_COUNT);
		}
	}
	RIG_WAIT(workload_violation() || workload_each_did(EACH_AFTERWARDS), "every program begins");
	permanent_verify();
	if (storm.spaces)
		hostile_begin(c->hostile, seed);
}

bool scenario_is_brief(void)
{
	return scenario_setting("STORM_BRIEF", 0);
}

void scenario_run(const struct scenario *scenario)
{
	is_brief = (scenario->starters || scenario->user.uid) && scenario_is_brief();
	uint64_t seed = scenario_seed("STORM_SEED");
	uint64_t seconds = is_brief ? 0 : scenario_setting("STORM_SECONDS", SECONDS);

	alarm((unsigned)seconds + WATCHDOG_S);
	start_hosts(scenario, seed);
	start_programs(scenario, seed);
	uint64_t begin = fault_now_ns();

	while (room_left() && fault_now_ns() < begin + seconds * NS_PER_S)
		one_round(begin + seconds * NS_PER_S, false);
	for (unsigned turn = 0; turn < ROUNDS && kind_missing(); turn++)
		one_round(NEVER, true);
	expect_all_to_finish();
	uint64_t took = fault_now_ns() - begin;

	scenario_expect_no_orphans();
	by_rdma_judge();
	judge(took);
	cr_assert_null(kind_missing(), "inconclusive: never happened: %s", kind_missing());
	cr_assert(scenario->observers <= SCENARIO_RELAY_GROUP || relay_has_served(),
		  "inconclusive: no host was fed through a relay");
	rig_end();
}
