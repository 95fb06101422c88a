/* SPDX-License-Identifier: Apache-2.0 */
/* threads: measures warm pairs in a process like an MPI rank. It has a second thread before it opens its session, and
 * holds another lock all the time. Such a process takes the session's mutex in its first 131,071 acquires. The case
 * does not skip them, but they fall into the first rounds, so the medians show the speed after them.
 *
 * Each worker executes paxbench again. A mere fork would inherit paxbench's registration for membarrier(2), and so have
 * the fast path from its first acquire. */
#include <linux/membarrier.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "bench/harness/baseline.h"
#include "bench/harness/case.h"
#include "bench/harness/client.h"
#include "bench/harness/sync.h"

#define LOOP_KEYS 1000u /* of each thread */
#define PATH_BYTES 100u
#define PATH_FORMAT KEY_DIRECTORY "threads/%u/surface-temperature-%04u.nc.gz"

struct threads_with {
	struct bench_cluster cluster;
	unsigned threads; /* how many of the two threads take locks */
	unsigned keys;    /* each of them loops over this many keys of its own; 0: it uses one handle */
};

struct loop {
	alignas(64) struct worker w; /* the thread's own samples and errors, which collect() passes on */
	unsigned next;
	char path[LOOP_KEYS][PATH_BYTES + 1];
};

/* The state of one worker process. The second thread lasts for all turns, because paxshm_lock() keeps handles for each
 * thread. It runs `step` between two waits at the barrier. */
static struct {
	const struct threads_with *with;
	const struct client *client;
	paxshm_lock_handle *other; /* the lock that the process holds all the time */
	pthread_barrier_t barrier;
	void (*step)(struct loop *l);
	struct loop loop[2];
} process;

static void *second_thread(void *loop)
{
	worker_pin(0, 1); /* on one core, the threads would take turns, and rarely compete for anything */
	for (;;) {
		pthread_barrier_wait(&process.barrier);
		process.step(loop);
		pthread_barrier_wait(&process.barrier);
	}
	return NULL;
}

static void collect(struct worker *w, struct worker *thread)
{
	histogram_merge(&w->seen, &thread->seen);
	w->done += thread->done;
	if (thread->errors)
		worker_fail(w, "%s", thread->why);
	histogram_clear(&thread->seen);
	thread->done = 0;
}

static void run_in_threads(struct worker *w, void (*step)(struct loop *l))
{
	bool both = process.with->threads == 2;

	process.step = step;
	if (both)
		pthread_barrier_wait(&process.barrier);
	step(&process.loop[0]);
	if (both)
		pthread_barrier_wait(&process.barrier);
	for (unsigned i = 0; i < process.with->threads; i++)
		collect(w, &process.loop[i].w);
}

/* Acquires each key of the loop once, so that the host has it. */
static void warm_up(struct loop *l)
{
	paxshm_session *s = process.client->home;
	int rc = 0;

	for (unsigned i = 0; !rc && i < MAX(process.with->keys, 1u); i++) {
		struct paxshm_acquire how = client_options();

		rc = paxshm_lock_with(s, l->path[i], &how, NULL);
		if (!rc)
			rc = paxshm_unlock(s, l->path[i]);
	}
	if (rc)
		worker_fail(&l->w, "a lock by key failed: %s", paxshm_strerror(rc));
}

static int pairs_by_handle(paxshm_lock_handle *lock)
{
	int rc = 0;

	for (unsigned i = 0; !rc && i < BASELINE_PAIRS; i++)
		if (!(rc = paxshm_lock_acquire(lock, NULL, NULL)))
			rc = paxshm_lock_release(lock);
	return rc;
}

static int pairs_by_key(paxshm_session *s, struct loop *l, unsigned keys)
{
	int rc = 0;

	for (unsigned i = 0; !rc && i < BASELINE_PAIRS; i++) {
		const char *path = l->path[l->next];

		l->next = l->next + 1 < keys ? l->next + 1 : 0;
		if (!(rc = paxshm_lock(s, path)))
			rc = paxshm_unlock(s, path);
	}
	return rc;
}

static void time_pairs(struct loop *l)
{
	const struct client *cl = process.client;
	unsigned keys = process.with->keys;

	while (!l->w.errors && worker_goes_on(&l->w)) {
		uint64_t start = now_ns();
		int rc = keys ? pairs_by_key(cl->home, l, keys) : pairs_by_handle(cl->lock[0]);

		if (rc)
			worker_fail(&l->w, "an acquire or a release failed: %s", paxshm_strerror(rc));
		else
			baseline_record_batch(&l->w, now_ns() - start, BASELINE_PAIRS);
	}
}

static void loop_init(struct loop *l, unsigned thread, const struct worker *w)
{
	l->w.shared = w->shared;
	for (unsigned i = 0; i < LOOP_KEYS; i++) {
		int len = snprintf(l->path[i], sizeof(l->path[i]), PATH_FORMAT, thread, i);

		ASSERT(len == PATH_BYTES);
	}
}

/* Acquires a new lock, which the process holds until threads_end(). */
static bool hold_another_lock(struct worker *w)
{
	char key[KEY_BYTES];

	client_fresh_key(w, "threads", key);
	return client_ref(w, process.client->home, key, &process.other) == 0 && client_acquire(w, process.other);
}

static void threads_begin(struct worker *w, const void *with)
{
	pthread_t second;

	if (syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0) == 0) {
		worker_fail(w, "the process is already registered for membarrier(2), unlike a new program");
		return;
	}
	process.with = with;
	for (unsigned i = 0; i < ARRAY_LEN(process.loop); i++)
		loop_init(&process.loop[i], i, w);
	int rc = pthread_barrier_init(&process.barrier, NULL, 2);

	if (!rc)
		rc = pthread_create(&second, NULL, second_thread, &process.loop[1]);
	if (rc) {
		worker_fail(w, "a thread: %s", strerror(rc));
		return;
	}
	client_open_lock(w, &process.with->cluster, -1, ROLE_HOME, process.loop[0].path[0]);
	process.client = w->own;
	if (!w->errors && hold_another_lock(w))
		run_in_threads(w, warm_up);
}

static void threads_turn(struct worker *w, const void *with)
{
	(void)with;
	if (!w->errors)
		run_in_threads(w, time_pairs);
	client_check_agents(w);
}

static void threads_end(struct worker *w, const void *with)
{
	if (process.other)
		client_release(w, process.other);
	client_end(w, with);
}

void threads_worker(void)
{
	worker_resume((struct group_plan){ .begin = threads_begin, .turn = threads_turn, .end = threads_end });
}

static struct series *start(const struct bench *b, const char *name, unsigned threads, unsigned keys)
{
	const struct threads_with with = { .cluster = b->cluster, .threads = threads, .keys = keys };

	ASSERT(!with.cluster.space); /* a pointer would not survive the exec */
	return series_new(&(struct group_plan){ .name = name,
						.n = 1,
						.with = &with,
						.shared_bytes = sizeof(with),
						.place = threads == 2 ? PLACE_TWO : PLACE_DEFAULT,
						.exec_argument = THREADS_WORKER });
}

static int run(struct bench *b)
{
	unsigned keys = MIN(LOOP_KEYS, b->keys);
	char one[32], two[32];
	struct group_plan mutex = baseline_mutex();
	int rc = bench_need(b, 0, "locks=16384 claims=4096"); /* the default table of paxcluster is too small */

	if (rc < 0)
		return rc;
	rc = bench_room(b, 2 * keys + 4 /* the other lock of each worker */, "threads", "pair", "ns");
	if (rc <= 0)
		return rc;
	snprintf(one, sizeof(one), "%u keys, 1 thread", keys);
	snprintf(two, sizeof(two), "%u keys, 2 threads", keys);
	struct series *all[] = { series_new(&mutex), start(b, "pair", 1, 0), start(b, "pair, by key", 1, 1),
				 start(b, one, 1, keys), start(b, two, 2, keys) };

	series_measure(all, ARRAY_LEN(all), b->seconds, "threads");
	struct baseline by_mutex = { .name = "robust mutex pair", .part = { all[0] } };
	for (unsigned i = 1; i < ARRAY_LEN(all); i++)
		report_latency(&b->report, "threads", all[i]->name, "ns", all[i], &by_mutex);
	for (unsigned i = 0; i < ARRAY_LEN(all); i++)
		series_free(all[i]);
	return 0;
}

const struct bench_case case_threads = { .name = "threads",
					 .what = "warm pairs of a process that has threads and holds another lock",
					 .limit = "a robust, process-shared pthread mutex",
					 .needs = true,
					 .run = run };
