/* SPDX-License-Identifier: Apache-2.0 */
/*
 * simulated_programs: a program in each job of simulated_jobs.h, the checks of each tick, and the faults. Everything is
 * static. Most programs take one lock and then ask for nothing, because an idle holder has the fewest ways to notice a
 * fault.
 */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_POOL_SIMULATED_PROGRAMS_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_POOL_SIMULATED_PROGRAMS_H

#include "tests/tools/paxshmd/pool/simulated_jobs.h"

#define FAULTS_NS (300 * NS_PER_S)
#define CALM_NS (60 * NS_PER_S)
#define BLOCK_NS (120 * NS_PER_S)
#define SLOW_CALL_NS (400 * NS_PER_MS) /* the slowest file operations at which locks must still be granted */
#define SLOW_SYNC_NS (3 * NS_PER_S)
#define QUICK_GRANT_NS (25 * NS_PER_S) /* time limit of a grant after the last fault, on a fast directory */
#define SLOW_GRANT_NS (75 * NS_PER_S)
#define FIREWALL_NS (10 * NS_PER_S) /* a voter behind a firewall is probed, asked to end and replaced in this time */
#define JOIN_REST_NS (30 * NS_PER_S)
#define LOW_LEASE_NS (2500 * NS_PER_MS) /* with less lease left, paxctl lock pauses or terminates its command */

static struct program {
	bool is_busy;  /* it keeps releasing and requesting its lock */
	bool may_lose; /* it may lose its lock, because its job was suspended for long */
	uint32_t session;
	uint64_t incarnation;                 /* its host's incarnation when the lock was first granted */
	uint64_t begun_ns, asked_ns, asks_ns; /* asked_ns is 0 while no request is pending */
	unsigned grants;
} programs[JOBS];

static uint64_t disturbed_ns;  /* the time of the last fault */
static uint64_t slowed_ns;     /* when the directory was last slow */
static uint64_t hidden_ns;     /* when a voter last ran behind a firewall */
static uint64_t least_left_ns; /* the shortest remaining lease that a running holder has had */
static unsigned grants;

static inline struct program *program_of(const struct job *j)
{
	return &programs[j - w.jobs];
}

static inline struct job *submit(unsigned index, enum pool_priority priority, bool is_busy)
{
	start_job(&w.jobs[index], priority);
	programs[index] = (struct program){ .is_busy = is_busy, .begun_ns = now_ns, .asked_ns = now_ns };
	return &w.jobs[index];
}

static inline void ask_for_lock(struct job *j, struct program *p)
{
	char key[16];

	snprintf(key, sizeof(key), "key %u", j->id);
	request(&hosts[j->id], p->session, make_request(REQUEST_ACQUIRE, 0, key, 0));
	p->asked_ns = now_ns;
	p->asks_ns = NEVER;
	j->wake_ns = 0;
}

static inline void run_program(struct job *j, struct program *p)
{
	struct host *h = &hosts[j->id];
	struct ring_completion grant;

	if (!p->session && j->m.state != MEMBERSHIP_FOLLOWING && !j->m.view.has_lease)
		return;
	if (!p->session)
		p->session = open_session(h, j->id);
	if (now_ns >= p->asks_ns)
		ask_for_lock(j, p);
	if (!answered(h, p->session, &grant))
		return;
	MUST(grant.result == 0);
	p->incarnation = p->incarnation ? p->incarnation : tables_of(j->id)->incarnation;
	p->asked_ns = 0;
	p->grants++;
	grants++;
	j->holds = !(p->is_busy && let_go(h, p->session, &grant));
	if (!j->holds)
		p->asks_ns = now_ns + below(2 * NS_PER_S);
	j->wake_ns = 0;
}

static inline uint64_t grant_limit_ns(uint64_t since_ns)
{
	return slowed_ns > since_ns ? SLOW_GRANT_NS : QUICK_GRANT_NS + (hidden_ns > since_ns ? FIREWALL_NS : 0);
}

static inline void check(struct job *j, struct program *p)
{
	/* Restart the timeout while the job waits for its fixed host id, which the voter still counts as in use. */
	if (!has_agent(j) && host_table_alive(tables_of(1), j->id))
		p->asked_ns = MAX(p->asked_ns, now_ns);
	/* A joining job rests after a read that a fault has delayed, so its timeout begins after that rest. */
	if (!has_agent(j) && j->m.task == MEMBERSHIP_READ && j->m.stepped_ns <= MIN(disturbed_ns, now_ns - NS_PER_S))
		p->asked_ns = now_ns + JOIN_REST_NS;
	uint64_t since_ns = MAX(p->asked_ns, disturbed_ns);

	if (p->may_lose)
		return;
	if (p->incarnation && w.voter.state == VOTER_STEPS)
		MUST(host_table_alive(tables_of(1), j->id) == p->incarnation);
	if (p->incarnation)
		least_left_ns = MIN(least_left_ns, MAX(tables_of(j->id)->deadline_boot_ns, now_ns) - now_ns);
	if (p->asked_ns)
		MUST(now_ns < since_ns + grant_limit_ns(since_ns));
	MUST(!j->m.is_unable || j->is_read_only);
	if (j->m.task != MEMBERSHIP_END)
		return;
	MUST(!p->session && now_ns >= p->begun_ns + j->m.config.timeout_ns); /* no job gives up before its time */
	end_job(j, false);
}

static inline void pass_tick(void)
{
	tick();
	if (now_ns < w.directory.blocked_ns || w.directory.call_ns > SLOW_CALL_NS || w.directory.fails_once)
		disturbed_ns = now_ns;
	if (w.directory.call_ns > 10 * NS_PER_MS || w.directory.sync_ns > 100 * NS_PER_MS)
		slowed_ns = now_ns;
	if (w.voter.job && w.voter.job->has_firewall)
		hidden_ns = now_ns;
	for (struct job *j = w.jobs; j < w.jobs + JOBS; j++) {
		if (is_awake(j) && has_agent(j))
			run_program(j, program_of(j));
		if (is_awake(j))
			check(j, program_of(j));
	}
}

static inline void pass_time(uint64_t ns)
{
	for (uint64_t until_ns = now_ns + ns; now_ns < until_ns;)
		pass_tick();
}

static inline void suspend(struct job *j, uint64_t ns)
{
	TRACE("job %u is suspended for %llu s", j->id, (unsigned long long)(ns / NS_PER_S));
	j->frozen_ns = now_ns + ns;
	program_of(j)->may_lose = true;
	disturbed_ns = now_ns;
}

static inline void begin(uint64_t seed)
{
	begin_world(seed);
	disturbed_ns = slowed_ns = hidden_ns = 0;
	least_left_ns = NEVER;
	traces = getenv("POOL_SEED");
}

static inline void disturb_directory(void)
{
	static const uint64_t calls_ms[] = { 1, 1, 50, 250, 400, 400, 1000, 3000 },
			      syncs_ms[] = { 1, 20, 600, 1400, 3000 };

	if (below(8) == 0) {
		w.directory.blocked_ns = MAX(w.directory.blocked_ns, MIN(now_ns + BLOCK_NS, FAULTS_NS));
	} else if (below(3) == 0) {
		w.directory.fails_once = true;
	} else {
		w.directory.call_ns = calls_ms[below(ARRAY_LEN(calls_ms))] * NS_PER_MS;
		w.directory.sync_ns = MAX(syncs_ms[below(ARRAY_LEN(syncs_ms))] * NS_PER_MS, w.directory.call_ns);
	}
	TRACE("a call takes %.3f s, a sync %.3f s; blocked until %.2f", (double)w.directory.call_ns / 1e9,
	      (double)w.directory.sync_ns / 1e9, (double)w.directory.blocked_ns / 1e9);
}

static inline void strike(struct job *j)
{
	disturbed_ns = now_ns;
	switch (below(5)) {
	case 0: end_job(j, true); break;
	case 1: suspend(j, below(2) ? 5 * NS_PER_S : 60 * NS_PER_S); break;
	case 2:
		TRACE("the syncs of job %u hang", j->id);
		j->hangs_ns = now_ns + 20 * NS_PER_S;
		break;
	default: end_job(j, false); break;
	}
}

#define EACH_SEED for (uint64_t seed = 1; seed <= 3; seed++)

/* Starts `n` jobs that each hold a lock, with staggered renewals. Returns the first job, which runs the voter. */
static inline struct job *begin_with(uint64_t seed, unsigned n, const enum pool_priority priorities[])
{
	begin(seed);
	for (unsigned i = 0; i < n; i++) {
		submit(i, priorities ? priorities[i] : POOL_JOB, false);
		pass_time(NS_PER_S + below(4 * NS_PER_S));
	}
	cr_assert_eq(w.voter.job, w.jobs);
	w.voters = w.writes = 0;
	return w.jobs;
}

static inline void slow_down(uint64_t call_ns, uint64_t sync_ns)
{
	w.directory.call_ns = call_ns;
	w.directory.sync_ns = sync_ns;
}

#endif
