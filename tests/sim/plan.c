/* SPDX-License-Identifier: Apache-2.0 */
/* Derives the parameters of a run from its seed: the cluster, the programs, and the rate of each fault. */
#include "tests/sim/sim.h"

#define CHRONYD_PPM 83333u /* chronyd's default maxslewrate */

uint64_t sim_one_of(struct sim *s, const uint64_t *from, size_t n)
{
	return from[sim_pick(s, 0, n - 1)];
}

static void plan_cluster(struct sim *s)
{
	struct plan *p = &s->plan;

	p->voters = (unsigned)ONE_OF(s, 3, 3, 3, 3, 3, 3, 5, 5, 5, 7, 1);
	if (s->options.hosts)
		p->voters = s->options.hosts;
	p->observers = (unsigned)sim_pick(s, 0, MIN(2u, SIM_HOSTS - p->voters));
	p->heartbeat_ns = ONE_OF(s, 10 * MS, 20 * MS, 50 * MS);
	p->leader_lease_ns = p->heartbeat_ns * sim_pick(s, 3, 8);
	p->host_lease_ns = ONE_OF(s, 300 * MS, 1 * SECOND, 3 * SECOND);
	p->host_lease_ns = MAX(p->host_lease_ns, 4 * p->leader_lease_ns);
	p->ask_ns = ONE_OF(s, 5 * MS, 100 * MS, 1 * SECOND);
	p->handover_max = (uint32_t)ONE_OF(s, 1, 2, 3, 8);
	p->handover_ns = ONE_OF(s, 1 * MS, 10 * MS, 200 * MS);
	p->keep_ns = ONE_OF(s, 0, 10 * MS, 200 * MS, 1 * SECOND, 1 * SECOND);
	p->range = (uint32_t)ONE_OF(s, 0, 0, 0, 4, 16, 64);
	p->snapshot_part = (uint32_t)ONE_OF(s, 128, 512, 4096, SNAPSHOT_PART);
	p->snapshot_pace_ns = ONE_OF(s, 10 * US, 200 * US, 1 * MS);
	p->limits.window = (uint32_t)ONE_OF(s, 2, 4, 8, 16, 32);
	p->limits.log_slots = p->limits.window * (uint32_t)ONE_OF(s, 2, 2, 4);
	p->limits.value_max = (uint32_t)ONE_OF(s, 312, 320, 1024, 4096);
	/* Use a long log: a single voter can choose many slots in one step, and the checks must see them all. */
	if (p->voters == 1) {
		p->limits.log_slots = SIM_LOG_SLOTS;
		p->limits.value_max = 4096;
	}
	p->limits.capacity = (struct table_capacity){
		.rows = (uint32_t)ONE_OF(s, 4, 8, 30, 60),
		.cells = (uint32_t)ONE_OF(s, 3, 12, 60),
		.waits = (uint32_t)ONE_OF(s, 1, 4, 30, 100),
	};
}

static void plan_network(struct sim *s)
{
	struct plan *p = &s->plan;

	p->latency_ns = ONE_OF(s, 20 * US, 20 * US, 100 * US, 1 * MS, 4 * MS);
	p->jitter_ns = p->latency_ns * ONE_OF(s, 0, 1, 1, 4);
	p->datagrams = sim_chance(s, 1, 3);
	p->lose = (uint32_t)ONE_OF(s, 0, 1000, 20000, 100000);
	p->twice = (uint32_t)ONE_OF(s, 0, 1000, 20000, 100000);
	p->late = (uint32_t)ONE_OF(s, 0, 1000, 20000);
	p->overtake = (uint32_t)ONE_OF(s, 0, 1000, 20000, 100000);
}

static void plan_programs(struct sim *s)
{
	struct plan *p = &s->plan;

	p->clients = (unsigned)sim_pick(s, 2, 16);
	p->threads = (unsigned)sim_pick(s, 1, SIM_THREADS);
	p->keys = (unsigned)ONE_OF(s, 1, 4, 12, 60, 120);
	p->hot_keys = (unsigned)sim_pick(s, 1, 4);
	p->think_ns = ONE_OF(s, 1 * MS, 10 * MS, 10 * MS, 50 * MS);
	p->hold_ns = ONE_OF(s, 100 * US, 2 * MS, 10 * MS, 50 * MS);
	p->key_style = (enum key_style)ONE_OF(s, KEYS_SHORT, KEYS_ALIKE, KEYS_BINARY, KEYS_MIXED, KEYS_PATHS,
					      KEYS_PATHS, KEYS_PATHS, KEYS_PATHS, KEYS_PATHS, KEYS_PATHS);
	p->p_try = (uint32_t)ONE_OF(s, 0, 100, 300, 800);
	p->p_deadline = (uint32_t)ONE_OF(s, 0, 100, 300, 800);
	p->p_return = (uint32_t)ONE_OF(s, 0, 100, 500);
	p->p_holder = (uint32_t)ONE_OF(s, 0, 50, 200);
	p->p_read = (uint32_t)ONE_OF(s, 0, 50, 200);
	p->p_close = (uint32_t)ONE_OF(s, 0, 5, 50);
	p->p_hurry = (uint32_t)ONE_OF(s, 0, 50, 500);
	p->p_share = (uint32_t)ONE_OF(s, 0, 0, 200, 500, 900);
	p->p_name = (uint32_t)ONE_OF(s, 0, 0, 50, 300, 800);
}

/* A scenario of frequent elections with frames of many ballots in flight: delays near the election timeout, short
 * partitions, and a steady stream of proposals. */
static void plan_elections(struct sim *s)
{
	struct plan *p = &s->plan;

	if (!s->options.hosts && sim_chance(s, 1, 2))
		p->voters = 5; /* only with five can acceptances of two ballots add up to a false majority */
	if (sim_chance(s, 1, 2)) {
		p->datagrams = true;
		p->late = p->twice = 20000;
	}
	p->heartbeat_ns = 10 * MS;
	p->latency_ns = ONE_OF(s, 1 * MS, 2 * MS, 4 * MS);
	p->jitter_ns = p->latency_ns * ONE_OF(s, 1, 2);
	p->leader_lease_ns = 30 * MS;
	p->partition_ns = ONE_OF(s, 0, 150 * MS, 400 * MS);
	p->duration_ns = sim_pick(s, 4, 10) * SECOND;
	p->depose_ns = ONE_OF(s, 60 * MS, 120 * MS);
	p->partition_for_ns = ONE_OF(s, 30 * MS, 100 * MS, 300 * MS);
	p->pause_ns = ONE_OF(s, 0, 100 * MS);
	p->reset_ns = ONE_OF(s, 0, 50 * MS, 200 * MS);
	p->slow_ns = ONE_OF(s, 0, 100 * MS);
	p->crash_ns = ONE_OF(s, 0, 100 * MS);
	p->clients = 16;
	p->think_ns = 1 * MS;
	p->hold_ns = 1 * MS;
	p->keys = (unsigned)ONE_OF(s, 12, 60);
	p->hot_keys = 12;
	p->limits.capacity.rows = 60;
	p->limits.capacity.cells = 100;
	p->limits.capacity.waits = 100;
}

/* A scenario with one lock and all programs on one host, so that a delegation runs out of tokens. */
static void plan_one_host(struct sim *s)
{
	struct plan *p = &s->plan;

	p->home = (uint16_t)sim_pick(s, 1, p->voters);
	p->keys = p->hot_keys = 1;
	p->think_ns = 100 * US;
	p->hold_ns = 50 * US;
	p->p_try = p->p_deadline = p->p_close = p->p_share = p->p_name = 0;
	p->range = (uint32_t)ONE_OF(s, 0, 4, 64);
	p->clients = MAX(p->clients, 6);
}

/* A scenario in which many threads on every host want one lock, so that hosts reach their limit of local hand-overs. */
static void plan_crowd(struct sim *s)
{
	struct plan *p = &s->plan;

	p->keys = p->hot_keys = 1;
	p->clients = 16;
	p->threads = SIM_THREADS;
	p->think_ns = 100 * US;
	p->hold_ns = 50 * US;
	p->handover_ns = 200 * MS;
	p->p_try = p->p_deadline = p->p_close = p->p_share = p->p_name = 0;
}

/* A scenario with one lock on one host, whose lease ends repeatedly. Delayed programs then find the gate free in a new
 * incarnation. */
static void plan_incarnations(struct sim *s)
{
	struct plan *p = &s->plan;

	plan_one_host(s);
	p->range = 0;
	p->clients = 4;
	p->threads = MIN(p->threads, 3);
	p->think_ns = 1 * MS;
	p->hold_ns = 100 * US;
	p->host_lease_ns = 300 * MS;
	p->keep_ns = 1 * SECOND;
	p->duration_ns = sim_pick(s, 6, 12) * SECOND;
	p->pause_ns = 300 * MS;
	p->freeze_ns = p->stop_ns = p->kill_ns = p->nonsense_ns = 0;
	p->lose_memory_ns = 0;
}

/* A scenario with many keys whose holders die: a snapshot needs several frames, and a clean-up several commands. */
static void plan_large_tables(struct sim *s)
{
	struct plan *p = &s->plan;

	p->limits.capacity = (struct table_capacity){ .rows = SIM_MAX_ROWS - 1, .cells = 500, .waits = 1000 };
	p->limits.requests = 200;
	p->snapshot_part = MAX(p->snapshot_part, 4096u);
	p->keys = 900;
	p->hot_keys = 900;
	p->think_ns = 1 * MS;
	p->hold_ns = 50 * MS;
	p->kill_ns = 10 * MS;
	p->crash_ns = MAX(p->crash_ns, 300 * MS);
	p->lose_memory_ns = ONE_OF(s, 0, 500 * MS);
	p->clients = 16;
	p->threads = SIM_THREADS;
	p->nonsense_ns = 0;
	p->p_close = 0;
	p->p_share = MIN(p->p_share, 100); /* use few shared locks: each costs two commands */
}

static void plan_faults(struct sim *s)
{
	struct plan *p = &s->plan;

	p->duration_ns = sim_pick(s, 2, 8) * SECOND;
	p->reset_ns = ONE_OF(s, 0, 100 * MS, 500 * MS, 2 * SECOND);
	p->partition_ns = ONE_OF(s, 0, 500 * MS, 2 * SECOND);
	p->pause_ns = ONE_OF(s, 0, 300 * MS, 2 * SECOND);
	p->slow_ns = ONE_OF(s, 0, 0, 500 * MS);
	p->crash_ns = ONE_OF(s, 0, 50 * MS, 300 * MS, 1 * SECOND);
	p->lose_memory_ns = ONE_OF(s, 0, 0, 500 * MS, 2 * SECOND);
	p->kill_ns = ONE_OF(s, 0, 20 * MS, 100 * MS, 1 * SECOND);
	p->nonsense_ns = ONE_OF(s, 0, 50 * MS, 200 * MS);
	p->clog_ns = ONE_OF(s, 0, 0, 1 * SECOND, 3 * SECOND);
	p->freeze_ns = ONE_OF(s, 0, 0, 1 * SECOND, 3 * SECOND);
	p->stop_ns = ONE_OF(s, 0, 50 * MS, 300 * MS);
	p->liveness = sim_chance(s, 1, 2);
}

static void plan_clocks(struct sim *s)
{
	struct plan *p = &s->plan;

	p->told_ppm = (uint32_t)ONE_OF(s, 0, 1000, 1000, 1000, DRIFT_OWN_MAX_PPM);
	/* Pick the real drift: none, a free-running clock's, chronyd's slew rate, or the most that leases allow. */
	p->drift_ppm = (int64_t)ONE_OF(s, 0, MIN(p->told_ppm, 500u), CHRONYD_PPM, drift_bound(p->told_ppm),
				       drift_bound(p->told_ppm));
	p->drift_ns = p->drift_ppm ? ONE_OF(s, 0, 200 * MS, 2 * SECOND) : 0;
	p->jump_ns = sim_chance(s, 1, 5) ? ONE_OF(s, 500 * MS, 2 * SECOND) : 0;
}

/* A scenario for timeouts: a long run with few calls, and with faults that outlast a lease. */
static void plan_slow(struct sim *s)
{
	struct plan *p = &s->plan;

	p->duration_ns = sim_pick(s, 10, 40) * SECOND;
	p->clients = (unsigned)sim_pick(s, 2, 6);
	p->threads = 2;
	p->think_ns = ONE_OF(s, 100 * MS, 500 * MS);
	p->hold_ns = ONE_OF(s, 10 * MS, 200 * MS, 1 * SECOND);
	p->keys = (unsigned)sim_pick(s, 1, 4);
	p->partition_ns = ONE_OF(s, 0, 1 * SECOND, 4 * SECOND);
	p->partition_for_ns = ONE_OF(s, 0, p->host_lease_ns, 3 * p->host_lease_ns);
	p->freeze_ns = ONE_OF(s, 0, 2 * SECOND, 6 * SECOND);
	p->pause_ns = ONE_OF(s, 0, 2 * SECOND);
	p->reset_ns = ONE_OF(s, 0, 2 * SECOND);
	p->slow_ns = 0;
	p->crash_ns = ONE_OF(s, 0, 1 * SECOND, 5 * SECOND);
	p->lose_memory_ns = ONE_OF(s, 0, 4 * SECOND);
	p->kill_ns = ONE_OF(s, 0, 1 * SECOND);
	p->nonsense_ns = 0;
}

/* Plans power cuts, clean shutdowns, leader hand-overs and pauses of grants. */
static void plan_ends(struct sim *s)
{
	struct plan *p = &s->plan;

	p->power_ns = sim_chance(s, 1, 3) ? ONE_OF(s, 500 * MS, 2 * SECOND, 4 * SECOND) : 0;
	p->leave_ns = sim_chance(s, 1, 4) ? ONE_OF(s, 300 * MS, 1 * SECOND, 4 * SECOND) : 0;
	p->move_ns = sim_chance(s, 1, 3) ? ONE_OF(s, 100 * MS, 500 * MS) : 0;
	p->withhold_ns = sim_chance(s, 1, 6) ? ONE_OF(s, 50 * MS, 300 * MS, 2 * SECOND) : 0;
}

/* Plans changes of the list of voters. Any host may become a voter. */
static void plan_new_voters(struct sim *s)
{
	struct plan *p = &s->plan;

	p->voters_ns = ONE_OF(s, 300 * MS, 1 * SECOND, 3 * SECOND);
	p->voters = MIN(p->voters, 5u); /* leave some observers that can become voters */
	p->home = (uint16_t)MIN(p->home, p->voters);
	if (!p->relay_group)
		p->observers = (unsigned)sim_pick(s, 1, MIN(4u, SIM_HOSTS - p->voters));
	p->duration_ns = MAX(p->duration_ns, 4 * SECOND);
	p->liveness = false;
	p->limits.log_slots = SIM_LOG_SLOTS; /* a long log for the checks, as the list may shrink to one voter */
}

/* Plans disk faults and frequent power cuts. The cuts start new eras, which an old or lost disk then does not know. */
static void plan_disks(struct sim *s)
{
	struct plan *p = &s->plan;

	p->host_lease_ns = MIN(p->host_lease_ns, ONE_OF(s, 300 * MS, 300 * MS, 1 * SECOND));
	p->duration_ns = MAX(p->duration_ns, 8 * SECOND);
	p->think_ns = MAX(p->think_ns, 10 * MS);
	p->power_ns = ONE_OF(s, 2 * SECOND, 4 * SECOND);
	p->disk_fails_ns = ONE_OF(s, 0, 0, 2 * SECOND);
	p->lose_disk_ns = ONE_OF(s, 0, 1 * SECOND, 3 * SECOND);
	p->old_disk_ns = ONE_OF(s, 0, 200 * MS, 1 * SECOND);
	p->loses_most_disks = sim_chance(s, 1, 4);
	if (p->voters_ns) {
		p->other_file_ns = ONE_OF(s, 0, 500 * MS, 2 * SECOND);
	} else if (sim_chance(s, 1, 2)) {
		p->founder = (uint16_t)sim_pick(s, 1, p->voters);
		p->one_founds = sim_chance(s, 1, 3);
	}
}

/* Plans as many observers as fit, one relay for two or three of them, and a log long enough for a relay to answer. */
static void plan_relays(struct sim *s)
{
	struct plan *p = &s->plan;
	uint32_t log_slots = (uint32_t)ONE_OF(s, 16, 32, 64);

	if (!s->options.hosts)
		p->voters = MIN(p->voters, 3u);
	p->observers = SIM_HOSTS - p->voters;
	p->relay_group = (uint32_t)ONE_OF(s, 2, 3, 3, 3);
	p->firewall = sim_chance(s, 1, 8);
	p->limits.log_slots = MAX(p->limits.log_slots, log_slots);
	p->relay_fault_ns = ONE_OF(s, 0, 300 * MS, 1 * SECOND);
}

void plan_make(struct sim *s)
{
	plan_cluster(s);
	plan_network(s);
	plan_programs(s);
	plan_faults(s);
	plan_clocks(s);
	if (sim_chance(s, 1, 30))
		plan_one_host(s);
	else if (sim_chance(s, 1, 30))
		plan_large_tables(s);
	else if (sim_chance(s, 1, 20))
		plan_incarnations(s);
	else if (sim_chance(s, 1, 3))
		plan_slow(s);
	else if (sim_chance(s, 1, 2))
		plan_elections(s);
	else if (sim_chance(s, 1, 8))
		plan_crowd(s);
	if (s->options.relays || hash_mix(s->options.seed) % 5 == 1)
		plan_relays(s);
	if (s->plan.key_style == KEYS_PATHS && sim_chance(s, 2, 3)) /* as in a job, each row fits a long key */
		s->plan.limits.capacity.cells = KEY_CELLS * s->plan.limits.capacity.rows;
	plan_ends(s);
	permits_plan(s);
	/* Change the voters in one seed of six. A hash picks those seeds, so that no random number is used up. */
	if (s->options.new_voters || (!s->options.hosts && hash_mix(s->options.seed) % 6 == 0))
		plan_new_voters(s);
	if (s->options.disks || sim_chance(s, 1, s->plan.voters_ns ? 2 : 5))
		plan_disks(s);
	s->plan.is_space = !s->plan.founder && hash_mix(s->options.seed ^ 0x5eed) % 4 == 0;
	values_plan(s);
	refills_plan(s);
	/* Make the leader lease outlast three heartbeats and a round trip, or no leader could keep it. */
	s->plan.leader_lease_ns =
		MAX(s->plan.leader_lease_ns, 3 * s->plan.heartbeat_ns + 2 * (s->plan.latency_ns + s->plan.jitter_ns));
	s->plan.host_lease_ns = MAX(s->plan.host_lease_ns, 4 * s->plan.leader_lease_ns);
	trace(s, "%u voters, %u observers, latency %u us, %s, log of %u slots, table of %u rows, %u programs, %u keys",
	      s->plan.voters, s->plan.observers, (unsigned)(s->plan.latency_ns / US),
	      s->plan.datagrams ? "datagrams" : "streams", s->plan.limits.log_slots, s->plan.limits.capacity.rows,
	      s->plan.clients, s->plan.keys);
}
