/* SPDX-License-Identifier: Apache-2.0 */
/* The handles behind paxshm_lock() stay for the next acquire, but their number is bounded. */
#define _GNU_SOURCE
#include <malloc.h>
#include <pthread.h>
#include <signal.h>

#include "tests/cluster/limits/capacity.h"

RIG_SUITE(thread_handles);

#define ONE_THREAD_MAX (IDLE_EACH + IDLE_SHARED / 2 + 1) /* the last handle is not idle */

static const struct paxshm_acquire nowait = { .size = sizeof(nowait), .flags = PAXSHM_NOWAIT };
static paxshm_session *session;
static pthread_barrier_t step;

static void start(void)
{
	(void)bias_register();
	rig_start(&(struct rig_plan){ .voters = 1, .settings = "locks = 32768\n" RIG_LONG_LEASE });
	session = rig_open(1);
}

static void end(void)
{
	cr_assert_eq(paxshm_close(session), 0);
	rig_end();
}

struct keys {
	unsigned first, n;
};

static bool use_keys(paxshm_session *s, struct keys keys)
{
	for (unsigned i = keys.first; i < keys.first + keys.n; i++)
		if (paxshm_lock(s, path_key(i).text) || paxshm_unlock(s, path_key(i).text))
			return false;
	return true;
}

static pthread_t thread_start(void *(*run)(void *), void *context)
{
	pthread_t thread;

	cr_assert_eq(pthread_create(&thread, NULL, run, context), 0);
	return thread;
}

/* A thread returns NULL if it has failed. */
static void thread_end(pthread_t thread)
{
	void *done;

	cr_assert(pthread_join(thread, &done) == 0 && done);
}

static void *use_and_end(void *keys)
{
	return use_keys(session, *(struct keys *)keys) ? keys : NULL;
}

static unsigned handles_in(const struct thread_handles *t)
{
	unsigned n = 0;

	for (unsigned i = 0; i < t->n_buckets; i++)
		for (const paxshm_lock_handle *l = t->buckets[i]; l; l = l->bucket_next)
			n++;
	return n;
}

static unsigned all_handles(void)
{
	unsigned n = 0;

	for (const struct thread_handles *t = session->by_key.first; t; t = t->next)
		n += handles_in(t);
	return n;
}

/* Counts the handles that paxshm_next_event() and a deadlock report look at. */
static unsigned walked_handles(void)
{
	struct handle_walk walk = { session->handles, session->by_key.first };
	unsigned n = 0;

	while (handle_walk_next(&walk))
		n++;
	return n;
}

static void *loop_twice(void *keys)
{
	bool done = use_and_end(keys);

	pthread_barrier_wait(&step);
	pthread_barrier_wait(&step);
	return done ? use_and_end(keys) : NULL;
}

/* The second round would hang if it took the mutex. A new handle takes it in its first acquire. */
Test(thread_handles, two_threads_loop_over_1000_keys_each_without_the_mutex)
{
	struct keys keys[] = { { 0, 1000 }, { 1000, 1000 } };

	if (!bias_register())
		cr_skip_test("no membarrier here: every handle goes by the mutex");
	start();
	pthread_barrier_init(&step, NULL, 3);
	pthread_t a = thread_start(loop_twice, &keys[0]), b = thread_start(loop_twice, &keys[1]);

	pthread_barrier_wait(&step);
	pthread_mutex_lock(&session->mutex);
	pthread_barrier_wait(&step);
	thread_end(a);
	thread_end(b);
	pthread_mutex_unlock(&session->mutex);
	cr_expect_eq(all_handles(), 2000);
	cr_expect_eq(walked_handles(), 2);
	end();
}

Test(thread_handles, a_stream_of_new_keys_evicts_idle_handles_but_none_that_holds_a_lock)
{
	enum { HELD = 500 };
	static struct path_key keys[HELD];
	const char *texts[HELD];

	start();
	cr_assert(use_keys(session, (struct keys){ HELD, 2 * IDLE_SHARED }));
	cr_expect_eq(all_handles(), ONE_THREAD_MAX);
	for (unsigned i = 0; i < HELD; i++) {
		keys[i] = path_key(i);
		texts[i] = keys[i].text;
	}
	cr_assert_eq(paxshm_lock_keys(session, texts, HELD, NULL, NULL), 0);
	cr_assert(use_keys(session, (struct keys){ 3 * IDLE_SHARED, TIMES * IDLE_SHARED / 2 }));
	cr_expect_eq(walked_handles(), HELD + 1);
	for (unsigned i = 0; i < HELD; i++)
		cr_assert_eq(paxshm_unlock(session, texts[i]), 0);
	cr_expect_eq(all_handles(), ONE_THREAD_MAX);
	cr_expect_eq(walked_handles(), 1);
	end();
}

static unsigned evictions_in(struct keys keys)
{
	unsigned before = thread_handles_of(session)->evictions;

	cr_assert(use_keys(session, keys));
	return thread_handles_of(session)->evictions - before;
}

Test(thread_handles, a_long_loop_keeps_a_part_of_its_handles_until_another_loop_displaces_them)
{
	struct keys longer = { 0, 2 * ONE_THREAD_MAX }, shorter = { longer.n, 1000 };

	start();
	evictions_in(longer);
	cr_expect_lt(evictions_in(longer), longer.n * 2 / 3);
	for (unsigned round = 0; evictions_in(shorter); round++)
		cr_assert_lt(round, 1000);
	end();
}

Test(thread_handles, a_refused_request_for_several_keys_leaves_its_handles_idle)
{
	const char *keys[] = { "a", "b", "taken", "" };

	start();
	paxshm_session *other = rig_open(1);

	cr_assert_eq(paxshm_lock(other, "taken"), 0);
	cr_expect_eq(paxshm_lock_keys(session, keys, 3, &nowait, NULL), -EBUSY);
	cr_expect_eq(walked_handles(), 1);
	cr_expect_eq(paxshm_lock_keys(session, keys, 4, &nowait, NULL), -EINVAL);
	cr_expect_eq(walked_handles(), 1);
	paxshm_close(other);
	end();
}

static void *wait_and_use_other_keys(void *keys)
{
	bool done = paxshm_lock(session, "held") == 0 && paxshm_lock(session, "awaited") == 0 && use_and_end(keys);

	return done && paxshm_unlock(session, "awaited") == 0 ? keys : NULL;
}

static _Atomic bool has_token;

static void read_token(int signal_number)
{
	uint64_t token;

	(void)signal_number;
	has_token = paxshm_token(session, "held", &token) == 0;
}

static bool has_waiter(const char *key)
{
	struct paxshm_lock_info info = { .size = sizeof(info) };

	return paxshm_look(session, key, strlen(key), &info) == 0 && info.waiters;
}

/* paxshm(7) does not allow this call in a signal handler, but it has always worked. */
Test(thread_handles, a_call_for_another_key_during_a_wait_leaves_the_waiting_handle_active)
{
	struct keys keys = { 0, 2 * IDLE_SHARED };

	start();
	paxshm_session *other = rig_open(1);

	cr_assert_eq(sigaction(SIGUSR1, &(struct sigaction){ .sa_handler = read_token }, NULL), 0);
	cr_assert_eq(paxshm_lock(other, "awaited"), 0);
	pthread_t waiter = thread_start(wait_and_use_other_keys, &keys);

	RIG_WAIT(has_waiter("awaited"), "the thread waits");
	cr_assert_eq(pthread_kill(waiter, SIGUSR1), 0);
	RIG_WAIT(has_token, "the handler has run");
	cr_expect_eq(walked_handles(), 2);
	cr_assert_eq(paxshm_close(other), 0);
	thread_end(waiter);
	end();
}

static void *use_and_stay(void *keys)
{
	static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;

	pthread_mutex_lock(&turn);
	void *done = use_and_end(keys);

	pthread_mutex_unlock(&turn);
	pthread_barrier_wait(&step);
	pthread_barrier_wait(&step);
	return done;
}

Test(thread_handles, many_threads_share_a_bounded_number_and_each_keeps_its_own_few)
{
	enum { THREADS = 256 };
	pthread_t threads[THREADS];
	struct keys keys = { 0, 200 };

	start();
	pthread_barrier_init(&step, NULL, THREADS + 1);
	for (unsigned i = 0; i < THREADS; i++)
		threads[i] = thread_start(use_and_stay, &keys);
	pthread_barrier_wait(&step);
	cr_expect_leq(all_handles(), IDLE_SHARED + THREADS * (IDLE_EACH + 1));
	for (const struct thread_handles *t = session->by_key.first; t; t = t->next)
		cr_expect_geq(handles_in(t), IDLE_EACH);
	cr_expect_eq(walked_handles(), THREADS);
	pthread_barrier_wait(&step);
	for (unsigned i = 0; i < THREADS; i++)
		thread_end(threads[i]);
	/* This thread gets the quotas of the ended ones, although no further thread starts. */
	for (unsigned round = 0; round < 5; round++)
		cr_assert(use_keys(session, (struct keys){ 0, 1000 }));
	cr_expect_eq(handles_in(thread_handles_of(session)), 1000);
	end();
}

Test(thread_handles, a_thread_that_comes_late_gets_a_part)
{
	start();
	cr_assert(use_keys(session, (struct keys){ 0, 2 * IDLE_SHARED }));
	thread_end(thread_start(use_and_end, &(struct keys){ 0, 1000 }));
	cr_expect_eq(all_handles(), ONE_THREAD_MAX + 1000);
	end();
}

static void *hold_and_end(void *key)
{
	return paxshm_lock(session, key) == 0 && use_keys(session, (struct keys){ 0, 1 }) ? key : NULL;
}

/* The kernel may know a joined thread for a moment longer, so the bound allows for some that a sweep has left. */
Test(thread_handles, threads_that_have_ended_leave_only_their_locks)
{
	start();
	thread_end(thread_start(hold_and_end, "left"));
	for (unsigned i = 0; i < 2000; i++) {
		thread_end(thread_start(use_and_end, &(struct keys){ 0, 20 }));
		cr_assert_leq(session->by_key.n, 64);
	}
	cr_expect_leq(session->by_key.quotas, 64 * (20 - IDLE_EACH));
	cr_expect(session->handles && session->handles->depth && !session->handles->next);
	cr_expect_eq(paxshm_lock_with(session, "left", &nowait, NULL), -EBUSY);
	end();
}

/* Returns whether the calling thread keeps its table while other threads come and go. */
static bool keeps_its_table(paxshm_session *s)
{
	pthread_t thread;
	bool done = paxshm_lock(session = s, "kept") == 0;

	for (unsigned i = 0; done && i < 16; i++)
		done = !pthread_create(&thread, NULL, use_and_end, &(struct keys){ 0, 1 }) &&
		       !pthread_join(thread, NULL);
	return done && !s->handles && paxshm_unlock(s, "kept") == 0;
}

/* After a fork, the thread has another id than in the parent. */
Test(thread_handles, a_thread_that_lives_keeps_its_handles_even_in_a_forked_child)
{
	start();
	cr_assert(keeps_its_table(session));
	program_kill(program_start(1, keeps_its_table));
	end();
}

Test(thread_handles, a_thread_that_alternates_between_many_sessions_has_one_table_in_each)
{
	paxshm_session *all[20];

	start();
	for (unsigned i = 0; i < ARRAY_LEN(all); i++)
		cr_assert_eq(paxshm_lock(all[i] = rig_open(1), path_key(i).text), 0);
	for (unsigned i = 0; i < ARRAY_LEN(all); i++) {
		cr_expect_eq(paxshm_unlock(all[i], path_key(i).text), 0);
		cr_expect_eq(all[i]->by_key.n, 1);
		paxshm_close(all[i]);
	}
	end();
}

#if __GLIBC_PREREQ(2, 33)
static bool use_pair(unsigned rounds)
{
	struct path_key a = path_key(0), b = path_key(1);

	while (rounds--)
		if (paxshm_lock_keys(session, (const char *const[]){ a.text, b.text }, 2, NULL, NULL) ||
		    paxshm_unlock(session, a.text) || paxshm_unlock(session, b.text))
			return false;
	return true;
}

Test(thread_handles, locking_several_keys_in_a_loop_leaks_no_memory)
{
	start();
	cr_assert(use_pair(100));
	size_t allocated = mallinfo2().uordblks;

	cr_assert(use_pair(10000));
	cr_expect_lt(mallinfo2().uordblks, allocated + 10000, "the heap grows by a byte or more in each round");
	end();
}
#endif
