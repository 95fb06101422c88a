/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pool_faults: tests the promise of a pool, and none of its rules. After any single fault, each healthy member gets a
 * renewal before paxctl would pause or terminate its command, and each running holder that reaches the directory keeps
 * its lock. may_pause() lists the known exceptions to the first half; the second has none.
 *
 * The suite prints a table of faults and pools. A cell is the longest time for which a healthy member had no renewal,
 * in seconds. "!" means that paxctl would have acted, and "L" that a lock was lost. POOL_SEEDS=N runs more seeds, and
 * POOL_SEED=N traces one.
 */
#include "tests/tools/paxshmd/pool/simulated_programs.h"

#define SEEDS 1u
#define WATCH_NS (50 * NS_PER_S) /* a change of voter and a whole lease fit into this time */
#define FOR_EVER_NS (1000 * NS_PER_S)
#define TCP_SILENCE_NS (3 * NS_PER_S) /* a link that is cut closes after one to two times as long */

TestSuite(pool_faults, .fini = end_world);

/* The first member of a pool runs the voter. A notebook stands for any program outside a batch job. */
enum kind {
	BATCH,     /* All members are batch jobs. */
	SERVER,    /* The first member is `paxctl serve`, and the others are batch jobs. */
	NOTEBOOKS, /* The first member is a batch job, and the others are notebooks. */
	MIXED,     /* Notebooks and batch jobs alternate, and the first member is a notebook. */
	FIREWALL,  /* They alternate, the first member is a batch job, and the notebooks take no connections. */
};

static const char *const kind_names[] = { "batch", "server", "notebooks", "mixed", "firewall" };

static const struct pool {
	enum kind kind;
	unsigned size;
} pools[] = {
	{ BATCH, 3 },        { BATCH, JOBS }, { SERVER, 3 },   { SERVER, JOBS }, { NOTEBOOKS, 3 },
	{ NOTEBOOKS, JOBS }, { MIXED, 3 },    { MIXED, JOBS }, { FIREWALL, 3 },  { FIREWALL, JOBS },
};

enum fault {
	JOB_ENDS,
	JOB_IS_KILLED,
	JOB_IS_SUSPENDED,
	NODE_IS_LOST,
	VOTER_IS_STUCK,
	VOTER_IS_STUCK_AND_KILLED,
	SYNC_HANGS,
	SYNC_HANGS_IN_KERNEL,
	VOTER_LOSES_DIRECTORY,
	VOTER_IS_CUT_OFF,
	STALL_OF_10_S,
	STALL_OF_60_S,
	CALLS_ARE_SLOW,
	SYNCS_ARE_SLOW,
	MEMBER_IS_CUT_OFF,
	MEMBER_LOSES_DIRECTORY,
	FAULTS
};

/* A fault leaves all members healthy but its victim. */
static const struct {
	const char *name;
	enum { NOBODY, VOTERS_JOB, ANOTHER_JOB } victim;
} faults[FAULTS] = {
	[JOB_ENDS] = { "voter's job ends", VOTERS_JOB },
	[JOB_IS_KILLED] = { "voter's job killed", VOTERS_JOB },
	[JOB_IS_SUSPENDED] = { "voter's job suspended", VOTERS_JOB },
	[NODE_IS_LOST] = { "voter's node lost", VOTERS_JOB },
	[VOTER_IS_STUCK] = { "voter stuck", NOBODY },
	[VOTER_IS_STUCK_AND_KILLED] = { "voter stuck, then killed", VOTERS_JOB },
	[SYNC_HANGS] = { "voter's sync hangs", VOTERS_JOB },
	[SYNC_HANGS_IN_KERNEL] = { "voter's sync unkillable", VOTERS_JOB },
	[VOTER_LOSES_DIRECTORY] = { "voter loses directory", VOTERS_JOB },
	[VOTER_IS_CUT_OFF] = { "voter's node cut off", VOTERS_JOB },
	[STALL_OF_10_S] = { "directory stalls 10 s", NOBODY },
	[STALL_OF_60_S] = { "directory stalls 60 s", NOBODY },
	[CALLS_ARE_SLOW] = { "calls take 0.4 s", NOBODY },
	[SYNCS_ARE_SLOW] = { "syncs take 3 s", NOBODY },
	[MEMBER_IS_CUT_OFF] = { "member cut off", ANOTHER_JOB },
	[MEMBER_LOSES_DIRECTORY] = { "member loses directory", ANOTHER_JOB },
};

/* Returns whether the fault is a known exception, which may pause the commands of healthy members. */
static bool may_pause(enum fault fault, const struct pool *pool)
{
	switch (fault) {
	/* No voter can renew a lease without the directory. */
	case STALL_OF_60_S: return true;
	/* The owner still renames its file, so only a member of higher priority can displace it. */
	case VOTER_IS_CUT_OFF: return pool->kind != MIXED;
	/* The only batch job takes the notebook's voter for one behind a firewall, and displaces it. */
	case MEMBER_IS_CUT_OFF: return pool->kind == MIXED && pool->size == 3;
	/* A notebook behind a firewall may get the next voter, until a batch job displaces it. */
	case VOTER_IS_STUCK:
	case VOTER_IS_STUCK_AND_KILLED:
	case SYNC_HANGS: return pool->kind == FIREWALL;
	/* After a lost node that takes too long only if several notebooks get the voter in turn. */
	case NODE_IS_LOST: return pool->kind == FIREWALL && pool->size > 3;
	default: return false;
	}
}

/* ---- one run ---- */

struct harm {
	uint64_t gap_ns; /* the longest time for which a healthy member had no renewal */
	bool has_paused, has_lost;
};

static struct {
	struct member {
		uint64_t deadline_ns, renewed_ns; /* of its last renewal */
		uint64_t closes_ns;               /* when its cut link closes; 0: it has no such link */
		bool is_ended;                    /* the voter has ended its first incarnation */
	} members[JOBS];
	struct job *victim;
	struct harm harm;
} run;

static enum pool_priority priority_in(enum kind kind, unsigned index)
{
	switch (kind) {
	case BATCH: break;
	case SERVER: return index ? POOL_JOB : POOL_SERVER;
	case NOTEBOOKS: return index ? POOL_PROGRAM : POOL_JOB;
	case MIXED: return index % 2 ? POOL_JOB : POOL_PROGRAM;
	case FIREWALL: return index % 2 ? POOL_PROGRAM : POOL_JOB;
	}
	return POOL_JOB;
}

/* Keeps a link that is cut open for as long as TCP would. */
static void time_cut_link(struct job *j, struct member *m)
{
	if (!j->linked || !j->has_lost_frames)
		m->closes_ns = 0;
	else if (!m->closes_ns)
		m->closes_ns = now_ns + TCP_SILENCE_NS + below(TCP_SILENCE_NS);
	j->drops_data = !m->closes_ns || now_ns < m->closes_ns;
}

static void observe(const struct job *j, struct member *m)
{
	uint64_t deadline_ns = tables_of(j->id)->deadline_boot_ns, incarnation = program_of(j)->incarnation;

	if (deadline_ns > m->deadline_ns) {
		m->deadline_ns = deadline_ns;
		m->renewed_ns = now_ns;
	}
	if (!incarnation)
		return;
	m->is_ended |= w.voter.state == VOTER_STEPS && host_table_alive(tables_of(1), j->id) != incarnation;
	run.harm.has_lost |= m->is_ended && j->holds && !j->blocked_ns;
	if (j == run.victim)
		return;
	run.harm.gap_ns = MAX(run.harm.gap_ns, now_ns - m->renewed_ns);
	run.harm.has_paused |= m->deadline_ns < now_ns + LOW_LEASE_NS;
}

static void watch(uint64_t ns)
{
	for (uint64_t until_ns = now_ns + ns; now_ns < until_ns;) {
		tick();
		for (unsigned i = 0; i < JOBS; i++) {
			struct job *j = &w.jobs[i];

			if (!is_awake(j) || !has_agent(j))
				continue;
			time_cut_link(j, &run.members[i]);
			observe(j, &run.members[i]);
			if (!run.members[i].is_ended)
				run_program(j, &programs[i]);
		}
	}
}

/* Starts members that renew at different times. They are idle holders, which have the fewest ways to notice a fault.
 * With `is_busy`, one of them keeps asking for locks instead. */
static void begin_pool(const struct pool *pool, bool is_busy)
{
	unsigned busy = is_busy ? (unsigned)below(pool->size) : pool->size;

	memset(&run, 0, sizeof(run));
	for (unsigned i = 0; i < pool->size; i++) {
		submit(i, priority_in(pool->kind, i), i == busy)->has_firewall = pool->kind == FIREWALL && i % 2;
		watch((i ? 0 : NS_PER_S) + below(8 * NS_PER_S / pool->size));
	}
	watch(NS_PER_S + below(4 * NS_PER_S));
	MUST(w.voter.job == w.jobs);
	for (unsigned i = 0; i < pool->size; i++)
		MUST(programs[i].grants);
}

static void inflict(enum fault fault, struct job *j)
{
	switch (fault) {
	case JOB_ENDS: end_job(j, false); break;
	case JOB_IS_KILLED: end_job(j, true); break;
	case JOB_IS_SUSPENDED: j->frozen_ns = FOR_EVER_NS; break;
	case NODE_IS_LOST: j->cut_ns = j->frozen_ns = FOR_EVER_NS; break;
	case VOTER_IS_STUCK: w.voter.is_stuck = true; break;
	case VOTER_IS_STUCK_AND_KILLED:
		w.voter.is_stuck = true;
		watch(below(12 * NS_PER_S));
		end_job(j, true);
		break;
	case SYNC_HANGS:
	case SYNC_HANGS_IN_KERNEL:
		j->hangs_ns = FOR_EVER_NS;
		j->is_unkillable = fault == SYNC_HANGS_IN_KERNEL;
		break;
	case VOTER_LOSES_DIRECTORY:
	case MEMBER_LOSES_DIRECTORY: j->blocked_ns = FOR_EVER_NS; break;
	case VOTER_IS_CUT_OFF:
	case MEMBER_IS_CUT_OFF: j->cut_ns = FOR_EVER_NS; break;
	case STALL_OF_10_S:
	case STALL_OF_60_S:
		w.directory.blocked_ns = now_ns + (fault == STALL_OF_10_S ? 10 : 60) * NS_PER_S;
		watch(w.directory.blocked_ns - now_ns);
		break;
	case CALLS_ARE_SLOW: slow_down(SLOW_CALL_NS, SLOW_CALL_NS); break;
	case SYNCS_ARE_SLOW: w.directory.sync_ns = SLOW_SYNC_NS; break;
	case FAULTS: break;
	}
}

/* Each cell draws other numbers from the seed, so that a single seed tries a fault at many different moments. */
static struct harm run_fault(enum fault fault, const struct pool *pool, uint64_t seed)
{
	bool needs_writes = fault == SYNC_HANGS || fault == SYNC_HANGS_IN_KERNEL || fault == SYNCS_ARE_SLOW;

	begin(seed);
	w.random += (uint64_t)((pool - pools) * FAULTS + fault) << 32;
	TRACE("---- %s, in a %s pool of %u", faults[fault].name, kind_names[pool->kind], pool->size);
	begin_pool(pool, needs_writes || below(2));
	struct job *j = faults[fault].victim == ANOTHER_JOB ? &w.jobs[1 + below(pool->size - 1)] : w.voter.job;

	run.victim = faults[fault].victim == NOBODY ? NULL : j;
	TRACE("job %u: %s", j->id, faults[fault].name);
	inflict(fault, j);
	watch(WATCH_NS);
	return run.harm;
}

/* ---- the table ---- */

/* Checks the promise for each seed, and returns the worst of their runs. */
static struct harm check_cell(enum fault fault, const struct pool *pool)
{
	const char *one = getenv("POOL_SEED"), *given = getenv("POOL_SEEDS");
	uint64_t first = one ? strtoull(one, NULL, 10) : 1;
	uint64_t last = one ? first : given ? strtoull(given, NULL, 10) : SEEDS;
	struct harm worst = { 0 };

	for (uint64_t seed = first; seed <= last; seed++) {
		struct harm h = run_fault(fault, pool, seed);

		cr_expect(!h.has_lost && (!h.has_paused || may_pause(fault, pool)),
			  "seed %u, %s, in a %s pool of %u: %s", (unsigned)seed, faults[fault].name,
			  kind_names[pool->kind], pool->size,
			  h.has_lost ? "a lock is lost" : "a healthy command is paused");
		worst.gap_ns = MAX(worst.gap_ns, h.gap_ns);
		worst.has_paused |= h.has_paused;
		worst.has_lost |= h.has_lost;
	}
	return worst;
}

static void print_table(struct harm table[FAULTS][ARRAY_LEN(pools)])
{
	printf("with 3 and %d members:    ", JOBS);
	for (size_t kind = 0; kind < ARRAY_LEN(kind_names); kind++)
		printf("%12s  ", kind_names[kind]);
	for (enum fault fault = 0; fault < FAULTS; fault++) {
		printf("\n%-25s", faults[fault].name);
		for (const struct harm *h = table[fault]; h < table[fault] + ARRAY_LEN(pools); h++)
			printf("%5.1f%c%c", (double)h->gap_ns / 1e9, h->has_paused ? '!' : ' ',
			       h->has_lost ? 'L' : ' ');
	}
	printf("\n");
	fflush(stdout);
}

Test(pool_faults, no_single_fault_harms_a_healthy_job)
{
	struct harm table[FAULTS][ARRAY_LEN(pools)];

	for (enum fault fault = 0; fault < FAULTS; fault++)
		for (size_t i = 0; i < ARRAY_LEN(pools); i++)
			table[fault][i] = check_cell(fault, &pools[i]);
	print_table(table);
}
