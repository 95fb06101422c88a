/* SPDX-License-Identifier: Apache-2.0 */
/*
 * nodes: measures locks between the nodes of a job. A launcher starts one paxbench for each rank (ranks.h). The
 * director and its partner on another node measure all rows but one, while the other ranks sleep.
 *
 * Each time is a difference on one clock, so the nodes need no common clock.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <sys/file.h>

#include "bench/harness/baseline.h"
#include "bench/harness/case.h"
#include "bench/harness/sync.h"
#include "bench/harness/tcp_sent.h"
#include "bench/nodes/echo.h"
#include "bench/nodes/header.h"
#include "lib/base/print.h"
#include "lib/private.h"

#define STEPS 200u     /* in a round, at most: each new key stays in the lock table for a while */
#define WARM_UP 20u    /* steps before the first round */
#define LINK_STEPS 40u /* two observers get a direct link after 16 hand-offs, but that count may start again once */
#define LINK_S 15
#define SETTLE_NS NS_PER_S /* a new link begins with TCP, and changes to RDMA within this time */
#define TRIPS 50u          /* by TCP before each round, at most */
#define TRIPS_NS (50 * NS_PER_MS)
#define REPEATS 8 /* of a run during which a pool's voter moves */
#define POLL_NS (200 * NS_PER_US)

enum { DO_CONNECT = ORDER_OF_CASE, DO_ECHO, DO_USE, DO_TRY, DO_TAKE, DO_GIVE, DO_OPEN, DO_FLOCK };

struct nodes {
	struct ranks ranks;
	struct findings found;
	paxshm_lock_handle *lock;
	char key[KEY_BYTES];
	unsigned key_number;
	uint64_t got_ns; /* when this rank got the lock */
	int tcp, file;   /* descriptors, or negative */
	/* Only the director has these. */
	struct series *series; /* NULL during a warm-up */
	unsigned round;
	uint64_t token; /* the latest one of the key */
};

static char file_path[PATH_MAX]; /* for flock */

/* ---- what every rank does ---- */

static void choose_key(struct nodes *n, unsigned number)
{
	char name[48];

	if (n->key_number == number)
		return;
	if (n->lock)
		paxshm_lock_unref(n->lock);
	n->key_number = number;
	n->token = 0;
	snprintf(name, sizeof(name), "%" PRIx64 "-%u", n->ranks.order.run, number);
	size_t len = key_path(n->key, 2, name); /* 64 bytes, which need none of the table's few cells for long keys */

	ranks_check(&n->ranks, "handle", paxshm_lock_ref(n->ranks.session, n->key, len, &n->lock));
}

static struct answer acquire(struct nodes *n, uint32_t flags)
{
	struct paxshm_acquire how = { .size = sizeof(how),
				      .flags = flags,
				      .deadline_ns = paxshm_deadline_ms(RANKS_PATIENCE_MS) };
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	uint64_t start = now_ns();
	int rc = paxshm_lock_acquire(n->lock, &how, &grant);

	n->got_ns = now_ns();
	ranks_check(&n->ranks, "acquire", rc == -EBUSY ? 0 : rc);
	return (struct answer){ .rc = rc, .ns = n->got_ns - start, .token = grant.token };
}

static void release(struct nodes *n)
{
	ranks_check(&n->ranks, "release", paxshm_lock_release(n->lock));
}

static struct answer use(struct nodes *n, uint32_t flags)
{
	struct answer a = acquire(n, flags);

	if (a.rc == 0)
		release(n);
	return a;
}

static void check_exclusion(struct nodes *n, bool holds, const char *otherwise)
{
	n->found.checks++;
	if (holds)
		return;
	n->ranks.repeat = NULL;
	ranks_fail(&n->ranks, "EXCLUSION FAILED: %s", otherwise);
}

/* Returns the address of the other rank of the pair. */
static const char *other_rank(const struct nodes *n)
{
	return n->ranks.partner ? n->ranks.partner->facts.address : n->ranks.director;
}

/* Returns whether the other rank of the pair reports by the deadline that it has the lock. */
static bool other_has_lock(const struct nodes *n, uint64_t deadline)
{
	struct paxshm_message m = PAXSHM_INIT(m);
	char from[RANKS_TEXT];

	while (paxshm_recv(n->ranks.session, &m, deadline) == 0) {
		snprintf(from, sizeof(from), "pid:%s/%u", m.from.host, m.from.pid);
		if (strcmp(from, other_rank(n)) == 0)
			return true;
	}
	return false;
}

/* Holds the lock until another host waits for it. Returns the time at which the release began. */
static uint64_t give(struct nodes *n)
{
	uint64_t deadline = ranks_begin_step();
	bool waits = false, overlaps = false;

	while (!waits && !overlaps) {
		struct paxshm_waiter first = PAXSHM_INIT(first);

		/* A hand-off overtakes the log, which then still lists this host as the waiter. */
		waits = paxshm_waiters(n->ranks.session, n->key, strlen(n->key), &first, 1) > 0 &&
			first.who.host_id != n->ranks.own.host_id;
		overlaps = other_has_lock(n, now_ns() + POLL_NS);
		if (now_ns() > deadline)
			ranks_fail(&n->ranks, "the rank %s did not ask for the lock", other_rank(n));
	}
	check_exclusion(n, !overlaps, "another node got the lock before this one released it");
	uint64_t start = now_ns();

	release(n);
	return start;
}

/* Answers with the time for which this rank has held the lock. The answer waits until the lock has arrived, because it
 * would otherwise travel with the lock and delay it. */
static struct answer give_back(struct nodes *n)
{
	uint64_t held = give(n) - n->got_ns;

	if (!other_has_lock(n, paxshm_deadline_ms(RANKS_PATIENCE_MS)))
		ranks_fail(&n->ranks, "the rank %s did not take the lock", other_rank(n));
	return (struct answer){ .ns = held };
}

static int open_file(struct nodes *n, int flags)
{
	if (!n->found.flock_directory)
		return -EINVAL;
	if (snprintf(file_path, sizeof(file_path), "%s/.paxbench-%" PRIx64, n->found.flock_directory,
		     n->ranks.order.run) >= PATH_MAX)
		return -ENAMETOOLONG;
	n->file = open(file_path, O_RDWR | O_CLOEXEC | flags, 0600);
	return n->file < 0 ? -errno : 0;
}

static struct answer use_file(const struct nodes *n, unsigned flags)
{
	uint64_t start = now_ns();
	int rc = flock(n->file, LOCK_EX | (int)flags) < 0 ? -errno : 0;
	uint64_t ns = now_ns() - start;

	flock(n->file, LOCK_UN);
	return (struct answer){ .rc = rc, .ns = ns };
}

static struct answer obey(struct nodes *n, const struct order *o)
{
	switch (o->kind) {
	case DO_CONNECT: n->tcp = echo_connect(o->text, o->number, o->run); return (struct answer){ .rc = n->tcp };
	case DO_ECHO: echo_serve(n->tcp); return (struct answer){ 0 };
	case DO_USE: choose_key(n, o->number); return use(n, 0);
	case DO_TRY: choose_key(n, o->number); return use(n, PAXSHM_NOWAIT);
	case DO_TAKE: choose_key(n, o->number); return acquire(n, 0);
	case DO_GIVE: return give_back(n);
	case DO_OPEN: return (struct answer){ .rc = open_file(n, 0) };
	case DO_FLOCK: return use_file(n, o->number);
	default: return (struct answer){ .rc = -EINVAL };
	}
}

/* ---- the director's steps, each of which takes one sample ---- */

static struct answer ask_partner(struct nodes *n, unsigned kind, unsigned number, const char *text)
{
	ranks_order(&n->ranks, n->ranks.partner, kind, number, text);
	ranks_await(&n->ranks);
	return n->ranks.partner->answer;
}

static void new_key(struct nodes *n)
{
	choose_key(n, n->key_number + 1);
}

static void record(const struct nodes *n, uint64_t ns, unsigned operations)
{
	if (!n->series)
		return;
	histogram_add(&n->series->round[n->round].seen, ns * PS_PER_NS / operations);
	n->series->round[n->round].done++;
}

/* Checks the token of a grant that came after the one with the token `earlier`. Returns the time of its acquire. */
static uint64_t granted_after(struct nodes *n, uint64_t earlier, struct answer a)
{
	check_exclusion(n, a.token > earlier, "a later holder did not get a higher fencing token");
	n->token = MAX(n->token, a.token);
	return a.ns;
}

static uint64_t granted_next(struct nodes *n, struct answer a)
{
	return granted_after(n, n->token, a);
}

/* Sleeps for as long as an acquire took, and returns that time. A release returns before the cluster has it, so without
 * the pause the next acquire could wait behind it. */
static uint64_t rest(uint64_t acquire_ns)
{
	sleep_ns(MIN(acquire_ns, NS_PER_S));
	return acquire_ns;
}

static void step_warm(struct nodes *n)
{
	uint64_t start = now_ns();
	int rc = 0;

	for (unsigned i = 0; i < BASELINE_PAIRS && rc == 0; i++) {
		rc = paxshm_lock_acquire(n->lock, NULL, NULL);
		if (rc == 0)
			rc = paxshm_lock_release(n->lock);
	}
	record(n, now_ns() - start, BASELINE_PAIRS);
	ranks_check(&n->ranks, "warm pair", rc);
}

static void step_lookup(struct nodes *n)
{
	struct paxshm_who who = PAXSHM_INIT(who);
	size_t len = strlen(n->key);
	uint64_t start = now_ns();
	int rc = 0;

	for (unsigned i = 0; i < BASELINE_BATCH && rc == 0; i++)
		rc = paxshm_holder(n->ranks.session, n->key, len, 0, &who);
	record(n, now_ns() - start, BASELINE_BATCH);
	ranks_check(&n->ranks, "lookup", rc);
}

static void step_new(struct nodes *n)
{
	new_key(n);
	record(n, rest(use(n, 0).ns), 1);
}

/* The key is new each time, because a node stops keeping a lock that was recalled twice. */
static void step_moved(struct nodes *n)
{
	new_key(n);
	rest(granted_next(n, ask_partner(n, DO_USE, n->key_number, "")));
	record(n, granted_next(n, use(n, 0)), 1);
}

static void step_flock(struct nodes *n)
{
	struct answer other = ask_partner(n, DO_FLOCK, 0, "");

	rest(other.ns);
	struct answer own = use_file(n, 0);

	if (own.rc < 0 || other.rc < 0)
		ranks_fail(&n->ranks, "flock: %s", strerror((int)-MIN(own.rc, other.rc)));
	record(n, own.ns, 1);
}

/* The lock goes to the partner and back. Its time away, less the partner's hold, is two hand-offs. */
static void step_handoff(struct nodes *n)
{
	struct ranks *r = &n->ranks;

	ranks_order(r, r->partner, DO_TAKE, n->key_number, "");
	uint64_t gone = give(n);

	ranks_await(r);
	granted_next(n, r->partner->answer);
	ranks_order(r, r->partner, DO_GIVE, 0, "");
	granted_next(n, acquire(n, 0));
	int rc = paxshm_send(r->session, other_rank(n), "", 1);

	if (rc < 0)
		ranks_fail(r, "the rank %s has gone: %s", other_rank(n), strerror(-rc));
	ranks_await(r);
	uint64_t away = n->got_ns - gone;

	record(n, away - MIN(away, r->partner->answer.ns), 2);
}

/* Each rank takes the lock once, as after a barrier. The sample is the longest wait, because the median of all waits
 * could be that of the node which still has the lock. */
static void step_all(struct nodes *n)
{
	struct ranks *r = &n->ranks;
	uint64_t before = n->token, longest = 0;

	ranks_order(r, NULL, DO_USE, n->key_number, "");
	r->rank[0].answer = use(n, 0);
	ranks_await(r);
	for (unsigned i = 0; i < r->n; i++) {
		uint64_t ns = granted_after(n, before, r->rank[i].answer);

		longest = MAX(longest, ns);
	}
	record(n, longest, 1);
}

/* ---- the baselines ---- */

static void give_up_tcp(struct nodes *n, int rc)
{
	snprintf(n->found.tcp_error, sizeof(n->found.tcp_error), "%s", strerror(-rc));
	if (n->tcp >= 0)
		close(n->tcp);
	n->tcp = -1;
}

/* A node's name often leads to a slower network than the agents have chosen, so this prefers the agent's address. */
static void prepare_tcp(struct nodes *n)
{
	const struct paxshm_status *st = &n->ranks.status;
	struct findings *f = &n->found;

	f->tcp_as_agents = !st->foreign_pids && tcp_address_of((pid_t)st->agent_pid, f->tcp_host, sizeof(f->tcp_host));
	if (!f->tcp_as_agents)
		memcpy(f->tcp_host, n->ranks.own.node, sizeof(n->ranks.own.node));
	int listener = echo_listen(f->tcp_as_agents ? f->tcp_host : NULL, &f->tcp_port);
	int rc = listener < 0 ? listener : (int)ask_partner(n, DO_CONNECT, f->tcp_port, f->tcp_host).rc;

	n->tcp = rc < 0 ? rc : echo_accept(listener, n->ranks.order.run);
	if (listener >= 0)
		close(listener);
	if (n->tcp < 0)
		give_up_tcp(n, n->tcp);
}

static void measure_tcp(struct nodes *n, struct series *tcp)
{
	uint64_t end = now_ns() + TRIPS_NS;
	bool last = false;

	ranks_order(&n->ranks, n->ranks.partner, DO_ECHO, 0, "");
	for (unsigned i = 0; !last && n->tcp >= 0; i++) {
		uint64_t start = now_ns();

		last = i > TRIPS || (i > 1 && start > end);
		int rc = echo_trip(n->tcp, last);

		if (rc < 0)
			give_up_tcp(n, rc);
		else if (i > 0 && !last) /* the first trip travels with the order, and the last one with the answer */
			series_record(tcp, n->round, rest(now_ns() - start));
	}
	ranks_await(&n->ranks);
}

/* This runs at exit, because an earlier removal would make the partner's descriptor stale on NFS. */
static void remove_file(void)
{
	unlink(file_path);
}

/* Returns why flock gets no row, or "". */
static const char *prepare_flock(struct nodes *n)
{
	int rc = open_file(n, O_CREAT | O_EXCL);

	if (rc < 0)
		return strerror(-rc);
	atexit(remove_file);
	if (ask_partner(n, DO_OPEN, 0, "").rc < 0)
		return "the other node does not see the same directory";
	if (flock(n->file, LOCK_EX) < 0)
		return strerror(errno);
	rc = (int)ask_partner(n, DO_FLOCK, LOCK_NB, "").rc;
	flock(n->file, LOCK_UN);
	return rc == -EWOULDBLOCK ? "" : rc < 0 ? strerror(-rc) : "flock does NOT exclude the other node";
}

/* ---- the run ---- */

static const struct figure {
	const char *name;
	void (*step)(struct nodes *n);
	bool remote; /* it uses the network, so it alternates with TCP */
	bool holds;  /* the director holds the lock between the steps */
} figures[] = {
	{ .name = "warm lock and unlock", .step = step_warm },
	{ .name = "lookup of a holder", .step = step_lookup, .holds = true },
	{ .name = "new lock", .step = step_new, .remote = true },
	{ .name = "lock last used on another node", .step = step_moved, .remote = true },
	{ .name = "flock last used on another node", .step = step_flock, .remote = true },
	{ .name = "hand-off between nodes", .step = step_handoff, .remote = true, .holds = true },
	{ .name = "all ranks at once: longest wait", .step = step_all, .remote = true },
};

static void check_all_are_refused(struct nodes *n)
{
	new_key(n);
	acquire(n, 0);
	ranks_order(&n->ranks, NULL, DO_TRY, n->key_number, "");
	ranks_await(&n->ranks);
	for (unsigned i = 1; i < n->ranks.n; i++)
		check_exclusion(n, n->ranks.rank[i].answer.rc == -EBUSY, "two ranks held the lock at the same time");
	release(n);
}

static void take_steps(struct nodes *n, void (*step)(struct nodes *n), unsigned steps, double seconds)
{
	uint64_t end = now_ns() + (uint64_t)(seconds * NS_PER_S);

	do {
		ranks_begin_step();
		step(n);
	} while (--steps && now_ns() < end);
}

static struct series *pooled_series(void)
{
	struct series *s = series_new(NULL);

	s->pooled = true;
	return s;
}

static struct series *measure(struct nodes *n, const struct figure *f, struct series *tcp, double seconds)
{
	check_all_are_refused(n);
	new_key(n);
	if (f->holds)
		granted_next(n, acquire(n, 0));
	n->series = NULL;
	take_steps(n, f->step, WARM_UP, seconds / ROUNDS);
	n->series = pooled_series();
	for (n->round = 0; n->round < ROUNDS; n->round++) {
		if (f->remote && n->tcp >= 0)
			measure_tcp(n, tcp);
		take_steps(n, f->step, STEPS, seconds / ROUNDS);
	}
	if (f->holds)
		release(n);
	ranks_survey(&n->ranks, f == &figures[ARRAY_LEN(figures) - 1]);
	return n->series;
}

static bool has_direct_link(const struct nodes *n)
{
	return paxshm_link(n->ranks.session, n->ranks.partner->facts.host_id) > 0;
}

/* Brings the links into the state in which they stay, so that all samples of a row take the same route. */
static void prepare_links(struct nodes *n)
{
	uint64_t end = now_ns() + LINK_S * NS_PER_S;

	check_all_are_refused(n);
	acquire(n, 0);
	for (unsigned i = 0; i < LINK_STEPS && !has_direct_link(n) && now_ns() < end; i++)
		step_handoff(n);
	release(n);
	sleep_ns(SETTLE_NS);
}

/* Measures all rows before it prints any, so that a failed run leaves no figures. */
static void direct(struct nodes *n, struct bench *b)
{
	struct series *all[ARRAY_LEN(figures)] = { NULL }, *tcp = pooled_series();
	struct baseline trip = { .name = "TCP round trip", .part = { tcp } };

	prepare_tcp(n);
	if (b->flock)
		snprintf(n->found.flock_error, sizeof(n->found.flock_error), "%s", prepare_flock(n));
	prepare_links(n);
	for (size_t i = 0; i < ARRAY_LEN(figures); i++) {
		if (figures[i].step != step_flock || (b->flock && !*n->found.flock_error))
			all[i] = measure(n, &figures[i], tcp, b->seconds);
		if (figures[i].step == step_handoff)
			n->found.direct_link = has_direct_link(n);
	}
	header_describe(&b->report.header, &n->ranks, &n->found);
	if (b->report.form == REPORT_TABLE)
		b->report.form = REPORT_SHORT;
	if (n->tcp >= 0)
		report_latency(&b->report, "nodes", trip.name, "us", tcp, NULL);
	for (size_t i = 0; i < ARRAY_LEN(figures); i++) {
		if (all[i])
			report_latency(&b->report, "nodes", figures[i].name, "us", all[i],
				       figures[i].remote && n->tcp >= 0 ? &trip : NULL);
		series_free(all[i]);
	}
	series_free(tcp);
}

static void end_attempt(const struct nodes *n)
{
	if (n->tcp >= 0)
		close(n->tcp);
	if (n->file >= 0)
		close(n->file);
	if (n->file >= 0 && n->ranks.partner)
		remove_file();
}

static int run(struct bench *b)
{
	static struct nodes n; /* static variables keep their values after a longjmp() */
	static unsigned attempts;
	static jmp_buf repeat;
	const struct paxshm_options options = { .size = sizeof(options), .flags = OPEN_NO_DEFAULT_POOL };
	int rc = paxshm_open(&n.ranks.session, &options);

	if (rc < 0) {
		print_error("paxbench: %s\npaxbench: in a batch job, run: " NODES_COMMAND "\n", paxshm_open_reason());
		return rc;
	}
	if (setjmp(repeat))
		end_attempt(&n);
	n = (struct nodes){ .ranks = { .session = n.ranks.session,
				       .awaits_end = n.ranks.awaits_end,
				       .repeat = attempts++ < REPEATS ? &repeat : NULL },
			    .found.flock_directory = b->flock,
			    .tcp = -1,
			    .file = -1 };
	if (!ranks_meet(&n.ranks, b->ranks, LINK_S + 2 * b->seconds))
		for (;;)
			ranks_next(&n.ranks, obey(&n, &n.ranks.order));
	direct(&n, b);
	ranks_leave(&n.ranks);
	return 0;
}

const struct bench_case case_nodes = { .name = "nodes",
				       .what = "locks between real nodes: " NODES_COMMAND,
				       .limit = "a TCP round trip between the same nodes",
				       .bare = true,
				       .needs = true,
				       .apart = true,
				       .run = run };
