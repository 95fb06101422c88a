/* SPDX-License-Identifier: Apache-2.0 */
/* contended: two processes of one host compete for one lock, which each holds for 50 ns. To measure the order of
 * grants, each request first takes a sequence number. A process that is preempted right after that is overtaken many
 * times, in any lock. So the case counts each overtaken request only once. A ticket lock (ticket.h) is measured too: it
 * is fair by design, so its count shows the effect of preemption alone. */
#include <math.h>
#include <pthread.h>

#include "bench/harness/case.h"
#include "bench/harness/baseline.h"
#include "bench/harness/client.h"
#include "bench/harness/sync.h"
#include "bench/harness/ticket.h"

#define SECTION_NS 50u
#define CROWD 2u
#define NO_TURN UINT64_MAX

enum kind { KIND_OURS, KIND_TICKET, KIND_MUTEX, KIND_ARRAY };

struct contended_with {
	const struct bench_cluster *cluster;
	enum kind kind;
	bool order;      /* requests take sequence numbers, to measure the order of grants */
	unsigned rounds; /* iterations of compute() in the critical section */
};

struct contended_shared {
	struct ticket ticket;
	alignas(64) pthread_mutex_t mutex;
	/* Only the holder writes the next three fields. */
	alignas(64) uint32_t inside; /* 1 + the holder's index */
	uint64_t work;
	uint64_t overtaken[CROWD]; /* how often each waiter's current request has been overtaken */
	/* These fields measure the order of grants. */
	alignas(64) uint64_t drawn;
	struct {
		alignas(64) uint64_t number; /* the sequence number of the worker's request, or NO_TURN */
	} waits[CROWD];
};

struct contended {
	paxshm_lock_handle *lock; /* NULL unless paxshm is measured */
	struct paxshm_acquire how;
	uint32_t number; /* the current ticket, in a ticket lock */
};

/* ---- a computation of calibrated length ---- */

static uint64_t compute(uint64_t x, unsigned rounds)
{
	for (unsigned i = 0; i < rounds; i++) {
		x = x * 0xd6e8feb86659fd93ull + 1;
		__asm__ volatile("" : "+r"(x)); /* keeps the compiler from collapsing the loop */
	}
	return x;
}

static unsigned rounds_for(unsigned ns)
{
	const unsigned many = 1000000;
	uint64_t least = UINT64_MAX, x = 1;

	for (unsigned i = 0; i < 5; i++) {
		uint64_t start = now_ns();
		x = compute(x, many);
		least = MIN(least, now_ns() - start);
	}
	*(volatile uint64_t *)&x = x;
	return (unsigned)MAX((uint64_t)ns * many / MAX(least, 1u), 1u);
}

/* ---- the processes ---- */

static void contended_begin(struct worker *w, const void *with)
{
	const struct contended_with *c = with;
	struct contended_shared *shared = worker_shared(w);

	shared->waits[w->index].number = NO_TURN;
	if (c->kind == KIND_MUTEX && w->index == 0)
		baseline_mutex_init(w, &shared->mutex);
	if (c->kind == KIND_OURS)
		client_open_lock(w, c->cluster, -1, ROLE_HOME, KEY_DIRECTORY "contended/one");
}

static inline bool take(struct worker *w, struct contended *own, struct contended_shared *shared, enum kind kind)
{
	if (kind == KIND_OURS)
		return client_acquire_as(w, own->lock, &own->how);
	if (kind == KIND_MUTEX)
		return pthread_mutex_lock(&shared->mutex) == 0;
	own->number = ticket_lock(&shared->ticket, kind == KIND_ARRAY ? TICKET_PLACES : TICKET_ONE);
	return true;
}

static inline bool give(struct worker *w, struct contended *own, struct contended_shared *shared, enum kind kind)
{
	if (kind == KIND_OURS)
		return client_release(w, own->lock);
	if (kind == KIND_MUTEX)
		return pthread_mutex_unlock(&shared->mutex) == 0;
	ticket_unlock(&shared->ticket, kind == KIND_ARRAY ? TICKET_PLACES : TICKET_ONE, own->number);
	return true;
}

/* Counts each waiter with a smaller sequence number than `mine` as overtaken, and records how often this worker's own
 * request was overtaken. The caller holds the lock. */
static void look_at_order(struct worker *w, struct contended_shared *shared, uint64_t mine)
{
	for (unsigned i = 0; i < CROWD; i++)
		if (i != w->index && load_acquire(&shared->waits[i].number) < mine)
			shared->overtaken[i]++;
	histogram_add(&w->seen, shared->overtaken[w->index]);
	w->state[0] += shared->overtaken[w->index] > 0;
	w->state[1]++;
	shared->overtaken[w->index] = 0;
	store_release(&shared->waits[w->index].number, NO_TURN);
}

static bool once(struct worker *w, const struct contended_with *c, struct contended *own,
		 struct contended_shared *shared)
{
	uint64_t mine = NO_TURN;

	if (c->order) {
		mine = add_acq_rel(&shared->drawn, 1u);
		store_release(&shared->waits[w->index].number, mine);
	}
	if (!take(w, own, shared, c->kind))
		return false;
	store_relaxed(&shared->inside, w->index + 1);
	if (c->order)
		look_at_order(w, shared, mine);
	shared->work = compute(shared->work, c->rounds);
	if (load_relaxed(&shared->inside) != w->index + 1) {
		worker_fail(w, "process %u owned the lock at the same time", load_relaxed(&shared->inside) - 1);
		return false;
	}
	return give(w, own, shared, c->kind);
}

static void contended_turn(struct worker *w, const void *with)
{
	const struct contended_with *c = with;
	struct contended own = { .lock = client_lock(w) };
	bool ok = !w->errors;

	while (ok && worker_goes_on(w)) {
		own.how = client_options();
		for (unsigned i = 0; ok && i < BASELINE_PAIRS && worker_goes_on(w); i++) {
			ok = once(w, c, &own, worker_shared(w));
			w->done += ok;
		}
	}
	client_check_agents(w);
}

/* ---- the case ---- */

/* Returns how many of a million grants were overtaken by a later request. */
static double overtaken_in_1m(struct series *s)
{
	double overtaken = 0, grants = 0;

	for (unsigned i = 0; s->group.shared && i < CROWD; i++) {
		overtaken += (double)group_worker(&s->group, i)->state[0];
		grants += (double)group_worker(&s->group, i)->state[1];
	}
	return grants > 0 ? overtaken / grants * 1e6 : NAN;
}

static void report_order(struct bench *b, const char *metric, struct series *s, struct series *ticket)
{
	struct derived derived = { .value = overtaken_in_1m(s),
				   .n = series_done(s),
				   .limit_name = "fair ticket lock",
				   .limit = overtaken_in_1m(ticket),
				   .from = { s, ticket } };
	report_derived(&b->report, "contended", metric, "in 1M", &derived);
}

/* Indices of the measurements: four for the rate of each kind of lock, then three for the order of grants. */
enum { OURS, TICKET, MUTEX, ARRAY, OURS_ORDER, TICKET_ORDER, MUTEX_ORDER, ALL };

static int run(struct bench *b)
{
	static const struct {
		const char *name;
		enum kind kind;
		bool order;
	} runs[ALL] = {
		[OURS] = { "two processes", KIND_OURS, false },
		[TICKET] = { "ticket lock", KIND_TICKET, false },
		[MUTEX] = { "robust mutex", KIND_MUTEX, false },
		[ARRAY] = { "array lock", KIND_ARRAY, false },
		[OURS_ORDER] = { "order", KIND_OURS, true },
		[TICKET_ORDER] = { "order, ticket lock", KIND_TICKET, true },
		[MUTEX_ORDER] = { "order, robust mutex", KIND_MUTEX, true },
	};
	struct contended_with with[ALL];
	struct series *all[ALL];
	unsigned rounds = rounds_for(SECTION_NS);

	for (unsigned i = 0; i < ALL; i++) {
		with[i] = (struct contended_with){
			.cluster = &b->cluster, .kind = runs[i].kind, .order = runs[i].order, .rounds = rounds
		};
		all[i] = series_new(&(struct group_plan){ .name = runs[i].name,
							  .n = CROWD,
							  .begin = contended_begin,
							  .turn = contended_turn,
							  .end = client_end,
							  .with = &with[i],
							  .shared_bytes = sizeof(struct contended_shared) });
	}
	series_measure(all, ALL, b->seconds, "contended");
	struct baseline ticket = { .name = "fair ticket lock", .part = { all[TICKET] } };
	struct baseline array = { .name = "fair array lock", .part = { all[ARRAY] } };
	struct baseline mutex = { .name = "robust mutex, unfair", .part = { all[MUTEX] } };
	struct baseline by_nature = { .name = "fair ticket lock", .part = { all[TICKET_ORDER] } };
	report_rate(&b->report, "contended", "two processes", all[OURS], &ticket);
	report_rate(&b->report, "contended", "for information", all[OURS], &array);
	report_rate(&b->report, "contended", "for information", all[OURS], &mutex);
	report_latency(&b->report, "contended", "overtaken", "turns", all[OURS_ORDER], &by_nature);
	report_order(b, "out of order", all[OURS_ORDER], all[TICKET_ORDER]);
	report_order(b, "the robust mutex's", all[MUTEX_ORDER], all[TICKET_ORDER]);
	for (unsigned i = 0; i < ALL; i++)
		series_free(all[i]);
	return 0;
}

const struct bench_case case_contended = {
	.name = "contended",
	.what = "two processes of one host compete for one lock: rate, and order of the grants",
	.limit = "a fair ticket lock with futexes that spins as long",
	.run = run
};
