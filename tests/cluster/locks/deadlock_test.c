/* SPDX-License-Identifier: Apache-2.0 */
/* Detection of deadlocks, with real agents. With DEADLOCKS_SECONDS, the last test runs too, and prints the times. */
#define _GNU_SOURCE
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "tests/cluster/rigs/rig.h"

#define EVENT "event=deadlock "
#define STILL_WAITS 1

RIG_SUITE(deadlock);

static paxshm_session *open_with(unsigned host, uint32_t flags)
{
	struct paxshm_options options = { .size = sizeof(options), .flags = flags, .socket = rig->host[host].socket };
	paxshm_session *s;

	cr_assert_eq(paxshm_open(&s, &options), 0, "%s", paxshm_open_reason());
	return s;
}

static unsigned lines(const char *text)
{
	unsigned n = 0;

	for (unsigned host = 1; host <= rig->n; host++)
		n += rig_log_count(host, text);
	return n;
}

/* ---- a ring of threads: each holds a key, and then waits for the next thread's key ---- */

struct member {
	paxshm_session *s;
	const char *wanted;
	pthread_barrier_t *all_hold;
	pthread_t thread;
	int result; /* atomic */
	bool shares, by_handle;
	bool keeps; /* its lock stays held when the wait has ended */
	char held[PAXSHM_KEY_MAX + 1];
};

static void *hold_and_wait(void *arg)
{
	struct member *m = arg;
	struct paxshm_acquire how = { .size = sizeof(how), .mode = m->shares ? PAXSHM_PR : PAXSHM_EX };
	paxshm_lock_handle *l = NULL;

	if (m->by_handle)
		ASSERT(paxshm_lock_ref(m->s, m->held, strlen(m->held), &l) == 0 && !paxshm_lock_acquire(l, &how, NULL));
	else
		ASSERT(paxshm_lock_with(m->s, m->held, &how, NULL) == 0);
	pthread_barrier_wait(m->all_hold);
	int rc = paxshm_lock(m->s, m->wanted);

	atom_store_release(&m->result, rc);
	ASSERT(rc || paxshm_unlock(m->s, m->wanted) == 0);
	ASSERT(m->keeps || (l ? paxshm_lock_release(l) : paxshm_unlock(m->s, m->held)) == 0);
	return NULL;
}

/* Starts the threads and waits until each holds its key. Returns the time at which their waits begin. */
static uint64_t ring_begin(struct member *ring, unsigned n)
{
	static pthread_barrier_t all_hold;

	pthread_barrier_init(&all_hold, NULL, n + 1);
	for (unsigned i = 0; i < n; i++)
		if (!ring[i].held[0])
			snprintf(ring[i].held, sizeof(ring[i].held), "k%u", i);
	for (unsigned i = 0; i < n; i++) {
		ring[i].wanted = ring[(i + 1) % n].held;
		ring[i].all_hold = &all_hold;
		ring[i].result = STILL_WAITS;
		cr_assert_eq(pthread_create(&ring[i].thread, NULL, hold_and_wait, &ring[i]), 0);
	}
	pthread_barrier_wait(&all_hold);
	return paxshm_deadline_ms(0);
}

static unsigned results(const struct member *ring, unsigned n, int result)
{
	unsigned count = 0;

	for (unsigned i = 0; i < n; i++)
		count += atom_load_acquire(&ring[i].result) == result;
	return count;
}

static void ring_end(struct member *ring, unsigned n)
{
	RIG_WAIT(results(ring, n, STILL_WAITS) == 0, "the deadlock ends");
	for (unsigned i = 0; i < n; i++)
		pthread_join(ring[i].thread, NULL);
}

static void print_time(const char *what, uint64_t since_ns)
{
	if (getenv("DEADLOCKS_SECONDS"))
		printf("%s after %.2f s\n", what, (double)(paxshm_deadline_ms(0) - since_ns) / 1e9);
}

Test(deadlock, every_host_shows_a_cycle_across_voters_and_observers_and_all_keep_waiting)
{
	struct paxshm_deadlock_member found[4] = { PAXSHM_INIT(found[0]) };
	char out[8192];

	rig_start(&(struct rig_plan){ .observers = 2, .settings = RIG_LONG_LEASE });
	struct member ring[] = { { .s = rig_open(1) }, { .s = rig_open(4), .shares = true }, { .s = rig_open(5) } };

	memset(ring[2].held, '"', PAXSHM_KEY_MAX);
	uint64_t since_ns = ring_begin(ring, 3);

	RIG_WAIT(lines(EVENT "certain=yes members=3"), "the log has it");
	print_time("3 hosts: logged", since_ns);
	rig_barrier();
	for (unsigned host = 1; host <= 5; host++) {
		cr_assert_eq(paxshm_deadlock(rig_watch(host), "k0", 2, 0, found, 4), 3);
		for (unsigned i = 0; i < 3; i++)
			cr_expect_str_eq((const char *)found[i].key, ring[i].held);
	}
	cr_expect(found[1].who.host_id == 4 && found[1].who.pid == (uint32_t)getpid() && !found[1].flags);
	cr_expect(found[1].held_mode == PAXSHM_PR && found[1].wanted_mode == PAXSHM_EX);
	cr_expect_eq(paxshm_deadlock(rig_watch(2), "k1", 2, 0, NULL, 0), 3);
	cr_expect_eq(paxshm_deadlock(rig_watch(2), "free", 4, 0, NULL, 0), 0);
	cr_expect_eq(paxshm_deadlock(rig_watch(2), "", 0, 0, NULL, 0), -EINVAL);
	cr_expect_eq(rig_paxctl(out, 2, "why", "k0"), 0);
	cr_expect(strstr(out, "cycle    deadlock of 3 waits") && strstr(out, "on h1 holds k0 and waits for k1"), "%s",
		  out);

	rig_kill_agent(5); /* the agent that has logged the cycle */
	rig_back(5);
	RIG_WAIT(paxshm_deadlock(rig_watch(2), "k0", 2, 0, NULL, 0) == 3, "the new agent knows of the wait");
	cr_expect_eq(lines(EVENT), 1);
	cr_expect_eq(results(ring, 3, STILL_WAITS), 3);
	paxshm_cancel(ring[0].s);
	ring_end(ring, 3);
	cr_expect_eq(results(ring, 3, 0), 2);
	for (unsigned i = 0; i < 3; i++)
		paxshm_close(ring[i].s);
	rig_end();
}

/* A thread of the cycle waits at the lock's gate if the holder is on its host, and through its agent otherwise. */
Test(deadlock, one_of_the_members_that_ask_gets_EDEADLK)
{
	struct member ring[16] = { 0 };

	rig_start(&(struct rig_plan){ .observers = 1, .settings = RIG_LONG_LEASE });
	for (unsigned i = 0; i < 16; i++) {
		ring[i].by_handle = i < 8;
		ring[i].s = open_with(1 + i / 4, i < 8 ? PAXSHM_DEADLOCKS : 0);
	}
	uint64_t since_ns = ring_begin(ring, 16);

	RIG_WAIT(results(ring, 8, -EDEADLK), "one is told");
	print_time("16 programs on 4 hosts: -EDEADLK", since_ns);
	ring_end(ring, 16);
	cr_expect_eq(results(ring, 16, 0), 15);
	RIG_WAIT(lines(EVENT "certain=yes members=16") == 1, "the log has it");
	for (unsigned i = 0; i < 16; i++)
		paxshm_close(ring[i].s);
	rig_end();
}

Test(deadlock, threads_of_one_session_deadlock_at_the_gates_and_a_handle_makes_it_only_possible)
{
	rig_start(&(struct rig_plan){ .voters = 1, .settings = RIG_LONG_LEASE });
	paxshm_session *s = open_with(1, PAXSHM_DEADLOCKS);
	struct member threads[] = { { .s = s }, { .s = s }, { .s = s } };
	struct member unsure[] = { { .s = s, .held = "a" }, { .s = rig_open(1), .held = "b", .by_handle = true } };

	ring_begin(threads, 3);
	ring_end(threads, 3);
	cr_expect(results(threads, 3, -EDEADLK) == 1 && results(threads, 3, 0) == 2);
	ring_begin(unsure, 2);
	rig_log_wait(1, EVENT "certain=no members=2");
	paxshm_cancel(unsure[1].s);
	ring_end(unsure, 2);
	cr_expect_eq(unsure[0].result, 0);
	paxshm_close(unsure[1].s);
	paxshm_close(s);
	rig_end();
}

/* ---- the message on standard error ---- */

static FILE *captured;
static int real_stderr;

static void show_captured(void)
{
	char line[4096];

	dup2(real_stderr, STDERR_FILENO);
	fseek(captured, 0, SEEK_SET);
	while (fgets(line, sizeof(line), captured))
		fputs(line, stderr);
}

static void capture_stderr(void)
{
	real_stderr = dup(STDERR_FILENO);
	captured = tmpfile();
	cr_assert(captured && dup2(fileno(captured), STDERR_FILENO) == STDERR_FILENO);
	rig->explain = show_captured;
}

static unsigned printed(const char *text)
{
	char all[8192] = "";
	unsigned n = 0;

	cr_assert_geq(pread(fileno(captured), all, sizeof(all) - 1, 0), 0);
	for (const char *at = all; (at = strstr(at, text)); at++)
		n++;
	return n;
}

/* The cycle that ends begins before the others, so its message would have come first. */
Test(deadlock, a_lasting_cycle_is_printed_once_and_one_that_has_ended_is_not)
{
	rig_start(&(struct rig_plan){ .settings = RIG_LONG_LEASE });
	capture_stderr();
	paxshm_session *leaver = rig_open(1);
	struct member ended[] = { { .s = leaver, .held = "x", .keeps = true }, { .s = rig_open(2), .held = "y" } };
	struct member remote[] = { { .s = rig_open(1), .held = "mesh" }, { .s = rig_open(3), .held = "out\033" } };
	struct member local[] = { { .s = rig_open(2), .held = "a" },
				  { .s = rig_open(2), .held = "b", .by_handle = true } };

	ring_begin(ended, 2);
	rig_log_wait(2, EVENT);
	ring_begin(remote, 2);
	rig_log_wait(3, EVENT);
	paxshm_cancel(leaver);
	ring_begin(local, 2);
	RIG_WAIT(printed("paxshm: deadlock: pid ") >= 2 && printed("paxshm: possible deadlock: pid ") >= 2,
		 "both lasting cycles are printed");
	cr_expect_eq(printed("on h1 holds mesh and waits for out\\x1b"), 1);
	cr_expect_eq(printed("on h3 holds out\\x1b and waits for mesh"), 1);
	cr_expect_eq(printed("on h2 holds a and waits for b"), 1);
	cr_expect_eq(printed("paxshm: "), 4);
	cr_expect_eq(results(remote, 2, STILL_WAITS) + results(local, 2, STILL_WAITS), 4);

	struct member *rings[] = { ended, remote, local };

	for (unsigned i = 0; i < ARRAY_LEN(rings); i++) {
		paxshm_cancel(rings[i][1].s);
		ring_end(rings[i], 2);
		paxshm_close(rings[i][0].s);
		paxshm_close(rings[i][1].s);
	}
	rig_end();
}

/* ---- programs that take locks in order ---- */

#define ORDERED_KEYS 8u
#define ORDERED_THREADS 24u

static struct {
	uint64_t until_ns;
	uint64_t acquires, long_waits, deadlocks; /* atomic */
} ordered;

struct worker {
	paxshm_session *s;
	uint64_t random;
	pthread_t thread;
};

static int acquire_counted(struct worker *w, const char *key, bool holds_one)
{
	struct paxshm_acquire how = { .size = sizeof(how),
				      .mode = random_next(&w->random) % 4 ? PAXSHM_EX : PAXSHM_PR };
	uint64_t long_ns = paxshm_deadline_ms(1000);

	how.deadline_ns = paxshm_deadline_ms(1000 + random_next(&w->random) % 1000);
	int rc = paxshm_lock_with(w->s, key, &how, NULL);

	atom_add_relaxed(&ordered.acquires, rc == 0);
	atom_add_relaxed(&ordered.long_waits, holds_one && paxshm_deadline_ms(0) > long_ns);
	atom_add_relaxed(&ordered.deadlocks, rc == -EDEADLK);
	return rc;
}

/* Each thread locks in order, so no thread deadlocks. Yet the sessions, which several threads share, do form cycles. */
static void *take_in_order(void *arg)
{
	static const char *const keys[ORDERED_KEYS] = { "0", "1", "2", "3", "4", "5", "6", "7" };
	struct worker *w = arg;

	while (paxshm_deadline_ms(0) < ordered.until_ns) {
		unsigned held[ORDERED_KEYS], n = 0;

		for (unsigned k = 0; k < ORDERED_KEYS && paxshm_deadline_ms(0) < ordered.until_ns; k++)
			if (random_next(&w->random) % 3 == 0 && acquire_counted(w, keys[k], n) == 0)
				held[n++] = k;
		if (paxshm_deadline_ms(0) < ordered.until_ns)
			usleep(random_next(&w->random) % 16 ? 2000 : 1200000);
		while (n)
			ASSERT(paxshm_unlock(w->s, keys[held[--n]]) != -EINVAL);
	}
	return NULL;
}

Test(deadlock, programs_that_take_locks_in_order_are_in_none, .timeout = 86400)
{
	const char *seconds = getenv("DEADLOCKS_SECONDS");
	struct worker workers[ORDERED_THREADS];
	paxshm_session *sessions[8];

	if (!seconds) /* This needs many waits of over a second, so only the long form runs it. */
		return;
	rig_start(&(struct rig_plan){ .observers = 1, .settings = RIG_LONG_LEASE });
	for (unsigned i = 0; i < ARRAY_LEN(sessions); i++)
		sessions[i] = open_with(1 + i % 4, PAXSHM_DEADLOCKS);
	ordered.until_ns = paxshm_deadline_ms(1000 * strtoull(seconds, NULL, 10));
	for (unsigned i = 0; i < ORDERED_THREADS; i++) {
		workers[i] = (struct worker){ .s = sessions[i % ARRAY_LEN(sessions)], .random = i };
		cr_assert_eq(pthread_create(&workers[i].thread, NULL, take_in_order, &workers[i]), 0);
	}
	for (unsigned host = 0; paxshm_deadline_ms(10000) < ordered.until_ns; host++) {
		sleep(10);
		rig_kill_agent(1 + host % 4);
		rig_back(1 + host % 4);
	}
	for (unsigned i = 0; i < ORDERED_THREADS; i++)
		pthread_join(workers[i].thread, NULL);
	printf("in order: %lu acquires, %lu waits of over a second with a lock held, %lu deadlocks, %u "
	       "logged\n",
	       ordered.acquires, ordered.long_waits, ordered.deadlocks, lines(EVENT));
	cr_expect_gt(ordered.long_waits, 0);
	cr_expect_eq(ordered.deadlocks, 0);
	cr_expect_eq(lines(EVENT), 0);
	for (unsigned i = 0; i < ARRAY_LEN(sessions); i++)
		paxshm_close(sessions[i]);
	rig_settle(0);
	rig_end();
}
