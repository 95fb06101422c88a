/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/cluster/rigs/counter.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/compat.h"
#include "tests/cluster/rigs/rig.h"
#include "tests/path_key.h"

/* The contents of the counter's file. They fit into one page, so a kill cannot tear a write. */
struct record {
	uint64_t count, token, by[COUNTER_WORKERS];
	uint32_t inside, worker; /* pid and index of the worker in the critical section; pid 0: none */
};

struct worker {
	pid_t pid;
	unsigned host;
	uint64_t mine; /* the increments that this worker knows it has made */
};

struct counter { /* shared by test and workers */
	char path[128], key[PAXSHM_KEY_MAX + 1];
	struct worker workers[COUNTER_WORKERS];
	struct record seen; /* a copy of the file, made after the last increment */
	uint64_t deaths_told;
	unsigned stop, broken;
	char problem[256]; /* describes the first violation */
};

/* ---- in a worker ---- */

static void violation(struct counter *c, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void violation(struct counter *c, const char *format, ...)
{
	va_list args;

	if (__atomic_fetch_add(&c->broken, 1, __ATOMIC_ACQ_REL))
		return;
	va_start(args, format);
	vsnprintf(c->problem, sizeof(c->problem), format, args);
	va_end(args);
}

static bool broken(const struct counter *c)
{
	return __atomic_load_n(&c->broken, __ATOMIC_ACQUIRE);
}

static void take_turn(struct counter *c, unsigned w, int file, const struct paxshm_grant *grant)
{
	struct record r = { 0 }, again;
	bool died = grant->flags & PAXSHM_OWNER_DIED;

	if (pread(file, &r, sizeof(r), 0) < 0)
		violation(c, "the file cannot be read");
	if (r.inside && !died)
		violation(c, "worker %u (token %llu) met worker %u (token %llu) inside", w,
			  (unsigned long long)grant->token, r.worker, (unsigned long long)r.token);
	if (grant->token <= r.token)
		violation(c, "worker %u: token %llu after %llu", w, (unsigned long long)grant->token,
			  (unsigned long long)r.token);
	if (r.by[w] < c->workers[w].mine)
		violation(c, "worker %u: of %llu turns %llu are left", w, (unsigned long long)c->workers[w].mine,
			  (unsigned long long)r.by[w]);
	c->deaths_told += died; /* the lock protects this counter */

	r.inside = (uint32_t)getpid();
	r.worker = w;
	r.token = grant->token;
	c->seen = r;
	if (pwrite(file, &r, sizeof(r), 0) != sizeof(r))
		violation(c, "the file cannot be written");
	sched_yield();
	if (pread(file, &again, sizeof(again), 0) != sizeof(again) || memcmp(&again, &r, sizeof(r)))
		violation(c, "the file changed under worker %u: worker %u is there too", w, again.worker);
	r.count++;
	r.by[w]++;
	r.inside = 0;
	if (pwrite(file, &r, sizeof(r), 0) != sizeof(r))
		violation(c, "the file cannot be written");
	c->workers[w].mine = r.by[w];
	c->seen = r;
}

static _Noreturn void work(struct counter *c, unsigned w, const char *socket)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	int file = open(c->path, O_RDWR | O_CREAT | O_CLOEXEC, 0600), rc;
	paxshm_lock_handle *l;
	paxshm_session *s;

	options.socket = socket;
	options.flags |= PAXSHM_KEEP_RUNNING;
	rc = paxshm_open(&s, &options);
	if (rc) {
		violation(c, "worker %u: open: %s (%s)", w, paxshm_strerror(rc), paxshm_open_reason());
		_exit(1);
	}
	rc = paxshm_lock_ref(s, c->key, strlen(c->key), &l);
	while (!rc && !broken(c) && !__atomic_load_n(&c->stop, __ATOMIC_ACQUIRE)) {
		struct paxshm_grant grant = PAXSHM_INIT(grant);

		rc = paxshm_lock_acquire(l, NULL, &grant);
		if (rc)
			break;
		take_turn(c, w, file, &grant);
		rc = paxshm_lock_check(l);
		if (!rc)
			rc = paxshm_lock_release(l);
	}
	if (rc)
		violation(c, "worker %u: %s", w, paxshm_strerror(rc));
	rc = paxshm_close(s);
	if (rc)
		violation(c, "worker %u: close: %s", w, paxshm_strerror(rc));
	_exit(0);
}

/* ---- in the test ---- */

struct counter *counter_new(const char *name)
{
	struct counter *c = mmap(NULL, sizeof(*c), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	cr_assert_neq(c, MAP_FAILED);
	snprintf(c->path, sizeof(c->path), "%s/counter-%s", rig->dir, name);
	snprintf(c->key, sizeof(c->key), "%s/%s", path_key(60).text, name);
	return c;
}

void counter_work(struct counter *c, unsigned w, unsigned host)
{
	cr_assert_lt(w, COUNTER_WORKERS);
	cr_assert_eq(c->workers[w].pid, 0);
	pid_t pid = rig_fork();

	if (pid == 0) {
		compat_close_from(3);
		work(c, w, rig->host[host].socket);
	}
	c->workers[w].pid = pid;
	c->workers[w].host = host;
}

uint64_t counter_turns_of(const struct counter *c, unsigned w)
{
	return __atomic_load_n(&c->workers[w].mine, __ATOMIC_RELAXED);
}

uint64_t counter_deaths_told(const struct counter *c)
{
	return __atomic_load_n(&c->deaths_told, __ATOMIC_RELAXED);
}

static bool moved(const struct counter *c, const uint64_t *before, uint64_t n, int each)
{
	uint64_t all = 0;

	if (broken(c))
		return true;
	for (unsigned w = 0; w < COUNTER_WORKERS; w++) {
		uint64_t turns = counter_turns_of(c, w) - before[w];

		if (each && c->workers[w].pid && turns < n)
			return false;
		all += turns;
	}
	return each || all >= n;
}

void counter_wait(struct counter *c, uint64_t n, int each)
{
	uint64_t before[COUNTER_WORKERS];

	for (unsigned w = 0; w < COUNTER_WORKERS; w++)
		before[w] = counter_turns_of(c, w);
	RIG_WAIT(moved(c, before, n, each), "%llu more turns", (unsigned long long)n);
	cr_assert_not(broken(c), "%s", c->problem);
}

void counter_check(struct counter *c)
{
	int file = open(c->path, O_RDONLY | O_CLOEXEC);
	struct record r = { 0 };
	uint64_t sum = 0;

	__atomic_store_n(&c->stop, 1, __ATOMIC_RELEASE);
	for (unsigned w = 0; w < COUNTER_WORKERS; w++)
		if (c->workers[w].pid) {
			rig_wait(c->workers[w].pid);
			c->workers[w].pid = 0;
		}
	cr_assert_not(broken(c), "%s", c->problem);
	cr_assert_eq(pread(file, &r, sizeof(r), 0), sizeof(r));
	close(file);
	cr_assert_eq(r.inside, 0);
	for (unsigned w = 0; w < COUNTER_WORKERS; w++) {
		/* The file counts one more increment than `mine` if the worker was killed between the two updates. */
		cr_assert(r.by[w] == c->workers[w].mine || r.by[w] == c->workers[w].mine + 1);
		sum += r.by[w];
	}
	cr_assert_eq(r.count, sum);
}
