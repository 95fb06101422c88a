/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "bench/harness/worker.h"

#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/harness/progress.h"
#include "bench/harness/sync.h"
#include "lib/base/print.h"
#include "lib/process/fork.h"

#define STOP_TIMEOUT_NS (30 * NS_PER_S)   /* the wait for workers to stop; longer than any library call */
#define READY_TIMEOUT_NS (600 * NS_PER_S) /* some workers fill a table before they are ready */
/* With --rate, a worker gets this long to finish overdue operations after its turn. One library call may need that. */
#define LATE_TIMEOUT_NS (10 * NS_PER_S)
#define SPIN_BEFORE_NS (60 * NS_PER_US) /* with --rate, spin this long before an operation: timers are inexact */

bool pin_workers;

struct group_shared {
	uint32_t turn;    /* a futex that rises with each turn */
	uint32_t runs;    /* a futex: 1 while the turn lasts */
	uint32_t settled; /* a futex: counts the workers that are ready, or have finished the turn */
	uint32_t ends;    /* 1 tells the workers to exit */
	uint64_t over_ns; /* when paxbench ended the turn */
	size_t extra_at;  /* the offset of the memory that worker_shared() returns */
	enum place place; /* for worker_resume() */
	bool pin_workers; /* likewise */
	alignas(64) struct worker workers[];
};

struct worker *group_worker(struct worker_group *c, unsigned i)
{
	ASSERT(i < c->plan.n);
	return &c->shared->workers[i];
}

void *worker_shared(const struct worker *w)
{
	return (char *)w->shared + w->shared->extra_at;
}

/* Returns whether an operation that --rate scheduled is overdue at the turn's end. It fails a worker that lags long. */
static bool is_late(struct worker *w, uint64_t now)
{
	if (now < w->next_start_ns)
		return false;
	if (now < w->shared->over_ns + LATE_TIMEOUT_NS)
		return true;
	unsigned long long due = (now - w->next_start_ns) / w->interval_ns + 1;
	w->gave_up = true;
	worker_fail(w, "the rate was not reached: %llu operations were still due %llu s after their turn", due,
		    LATE_TIMEOUT_NS / NS_PER_S);
	return false;
}

bool worker_goes_on(struct worker *w)
{
	uint32_t *runs = &w->shared->runs;

	if (!w->interval_ns)
		return load_relaxed(runs);
	if (w->gave_up)
		return false;
	uint64_t now = now_ns();
	for (; load_acquire(runs) && now + SPIN_BEFORE_NS < w->next_start_ns; now = now_ns())
		futex_wait_ns(runs, 1, w->next_start_ns - SPIN_BEFORE_NS - now);
	return load_acquire(runs) || is_late(w, now);
}

uint64_t worker_start_ns(struct worker *w)
{
	if (!w->interval_ns)
		return now_ns();
	uint64_t due = w->next_start_ns;

	w->next_start_ns += w->interval_ns;
	while (now_ns() < due)
		sched_yield();
	return due;
}

void worker_record(struct worker *w, uint64_t start_ns, uint64_t end_ns)
{
	histogram_add(&w->seen, (end_ns - start_ns) * PS_PER_NS);
	w->done++;
}

void worker_fail(struct worker *w, const char *format, ...)
{
	va_list args;

	if (w->errors++ == 0) {
		va_start(args, format);
		vsnprintf(w->why, sizeof(w->why), format, args);
		va_end(args);
	}
}

/* ---- the worker's process ---- */

/* The cores that paxbench may use. They are cached, because a pinned worker sees only one. */
static cpu_set_t cores;

int worker_cores(void)
{
	if (CPU_COUNT(&cores) == 0 && sched_getaffinity(0, sizeof(cores), &cores) < 0)
		return 1;
	return CPU_COUNT(&cores);
}

void worker_pin(pid_t pid, int core)
{
	cpu_set_t one;
	int at = -1;

	core %= worker_cores();
	for (int i = 0; i < CPU_SETSIZE; i++) {
		if (!CPU_ISSET(i, &cores) || ++at < core)
			continue;
		CPU_ZERO(&one);
		CPU_SET(i, &one);
		sched_setaffinity(pid, sizeof(one), &one);
		return;
	}
}

void worker_unpin(pid_t pid)
{
	worker_cores(); /* initializes `cores` */
	sched_setaffinity(pid, sizeof(cores), &cores);
}

static void settle(struct group_shared *shared)
{
	add_acq_rel(&shared->settled, 1u);
	futex_wake(&shared->settled, 1);
}

/* Starts the schedule of operations for --rate, or postpones it by the worker's pause since its last turn. */
static void resume_schedule(struct worker *w, double rate)
{
	uint64_t now = now_ns();

	if (!w->interval_ns) {
		w->interval_ns = MAX((uint64_t)((double)NS_PER_S * w->n / rate), 1u);
		w->next_start_ns = now + w->interval_ns * w->index / w->n;
	} else
		w->next_start_ns += now - w->left_ns;
}

[[noreturn]] static void work(const struct group_plan *plan, struct worker *w)
{
	struct group_shared *shared = w->shared;
	uint32_t turn = 0;

	prctl(PR_SET_TIMERSLACK, 1ul);
	signal(SIGPIPE, SIG_IGN);
	if (pin_workers || plan->place == PLACE_TWO)
		worker_pin(0, plan->place == PLACE_ONE ? 0 : (int)w->index);
	if (plan->begin)
		plan->begin(w, plan->with);
	for (;;) {
		settle(shared);
		while (load_acquire(&shared->turn) == turn)
			futex_wait(&shared->turn, turn);
		turn = load_acquire(&shared->turn);
		if (load_acquire(&shared->ends))
			break;
		if (plan->rate > 0)
			resume_schedule(w, plan->rate);
		plan->turn(w, plan->with);
		w->left_ns = now_ns();
	}
	if (plan->end)
		plan->end(w, plan->with);
	_exit(0);
}

/* Executes paxbench again, with the group's memory as its standard input. */
[[noreturn]] static void exec_worker(const struct group_plan *plan, struct worker *w, int memory)
{
	ASSERT(plan->n == 1);
	memcpy(worker_shared(w), plan->with, plan->shared_bytes);
	w->shared->place = plan->place;
	w->shared->pin_workers = pin_workers;
	const char *const argv[] = { "paxbench", plan->exec_argument, NULL };
	int rc = dup2(memory, STDIN_FILENO) < 0 ? -errno : exec_program("/proc/self/exe", argv);

	print_error("paxbench: %s: cannot execute /proc/self/exe: %s\n", plan->name, strerror(-rc));
	_exit(1);
}

void worker_resume(struct group_plan callbacks)
{
	off_t bytes = lseek(STDIN_FILENO, 0, SEEK_END);
	struct group_shared *shared = MAP_FAILED;

	if (bytes >= (off_t)(sizeof(*shared) + sizeof(struct worker)))
		shared = mmap(NULL, (size_t)bytes, PROT_READ | PROT_WRITE, MAP_SHARED, STDIN_FILENO, 0);
	if (shared == MAP_FAILED) {
		print_error("paxbench: a worker cannot map the memory of its group\n");
		_exit(1);
	}
	shared->workers[0].shared = shared;
	pin_workers = shared->pin_workers;
	callbacks.place = shared->place;
	callbacks.with = worker_shared(shared->workers);
	work(&callbacks, shared->workers);
}

/* ---- paxbench's side ---- */

static void kill_all(struct worker_group *c)
{
	for (unsigned i = 0; i < c->plan.n; i++) {
		if (c->pids[i] <= 0)
			continue;
		kill(c->pids[i], SIGKILL); /* the pid is valid until it is reaped */
		waitpid(c->pids[i], NULL, 0);
		c->pids[i] = 0;
	}
}

static void drop(struct worker_group *c)
{
	kill_all(c);
	if (!c->shared)
		return;
	c->errors = group_errors(c, c->why);
	munmap(c->shared, c->bytes);
	c->shared = NULL;
}

static bool one_died(struct worker_group *c)
{
	for (unsigned i = 0; i < c->plan.n; i++) {
		if (c->pids[i] > 0 && waitpid(c->pids[i], NULL, WNOHANG) == c->pids[i]) {
			c->pids[i] = 0;
			return true;
		}
	}
	return false;
}

/* Waits until all workers are ready, or have finished their turn. */
static int wait_settled(struct worker_group *c, uint64_t timeout_ns)
{
	uint64_t begun = now_ns();
	uint32_t settled;

	while ((settled = load_acquire(&c->shared->settled)) < c->plan.n) {
		if (one_died(c)) {
			print_error("paxbench: %s: a worker process died\n", c->plan.name);
			return -ECHILD;
		}
		uint64_t waited_ns = now_ns() - begun;
		if (waited_ns > timeout_ns) {
			print_error("paxbench: %s: a worker process hangs\n", c->plan.name);
			return -ETIMEDOUT;
		}
		if (waited_ns > NS_PER_S) /* show progress only for a long wait */
			progress(c->plan.name, "running");
		futex_wait(&c->shared->settled, settled);
	}
	return 0;
}

/* Starts the group. Anonymous memory does not survive an exec, so such a worker gets the memfd `memory`. */
static int start_in(struct worker_group *c, const struct group_plan *plan, int memory)
{
	size_t extra_at = align_up(sizeof(struct group_shared) + plan->n * sizeof(struct worker), 64);

	ASSERT(plan->n > 0 && plan->n <= WORKERS_MAX);
	*c = (struct worker_group){ .plan = *plan, .bytes = align_up(extra_at + plan->shared_bytes, 64) };
	c->shared = MAP_FAILED;
	if (!plan->exec_argument)
		c->shared = mmap(NULL, c->bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	else if (memory >= 0 && ftruncate(memory, (off_t)c->bytes) == 0)
		c->shared = mmap(NULL, c->bytes, PROT_READ | PROT_WRITE, MAP_SHARED, memory, 0);
	if (c->shared == MAP_FAILED) {
		c->shared = NULL;
		print_error("paxbench: %s: no memory\n", plan->name);
		return -ENOMEM;
	}
	c->shared->extra_at = extra_at;
	fflush(NULL);
	for (unsigned i = 0; i < plan->n; i++) {
		struct worker *w = &c->shared->workers[i];

		w->index = i;
		w->n = plan->n;
		w->shared = c->shared;
		c->pids[i] = fork_child(SIGKILL);
		if (c->pids[i] == 0 && plan->exec_argument)
			exec_worker(plan, w, memory);
		if (c->pids[i] == 0)
			work(plan, w);
		if (c->pids[i] < 0) {
			print_error("paxbench: %s: fork: %s\n", plan->name, strerror(-c->pids[i]));
			drop(c);
			return -EAGAIN;
		}
	}
	int rc = wait_settled(c, READY_TIMEOUT_NS);
	if (rc < 0)
		drop(c);
	return rc;
}

int group_start(struct worker_group *c, const struct group_plan *plan)
{
	int memory = plan->exec_argument ? memfd_create("workers", 0) : -1;
	int rc = start_in(c, plan, memory);

	if (memory >= 0)
		close(memory);
	return rc;
}

static void next_turn(struct worker_group *c)
{
	store_release(&c->shared->settled, 0u);
	add_acq_rel(&c->shared->turn, 1u);
	futex_wake(&c->shared->turn, INT32_MAX);
}

void group_go(struct worker_group *c)
{
	if (!c->shared)
		return;
	for (unsigned i = 0; i < c->plan.n; i++) {
		struct worker *w = group_worker(c, i);
		w->done = 0;
		histogram_clear(&w->seen);
	}
	c->begun_ns = now_ns();
	store_release(&c->shared->runs, 1u);
	next_turn(c);
}

int group_finish(struct worker_group *c, uint64_t *ret_ns)
{
	if (!c->shared)
		return -ECHILD;
	int rc = wait_settled(c, STOP_TIMEOUT_NS);
	if (rc < 0)
		drop(c);
	else
		*ret_ns = now_ns() - c->begun_ns;
	return rc;
}

int group_halt(struct worker_group *c, uint64_t *ret_ns)
{
	if (c->shared) {
		c->shared->over_ns = now_ns();
		store_release(&c->shared->runs, 0u);
		futex_wake(&c->shared->runs, INT32_MAX);
	}
	return group_finish(c, ret_ns);
}

int group_turn(struct worker_group *c, uint64_t ns, uint64_t *ret_ns)
{
	group_go(c);
	if (c->shared)
		sleep_until_ns(c->begun_ns + ns);
	return group_halt(c, ret_ns);
}

void group_kill(struct worker_group *c)
{
	drop(c);
}

void group_stop(struct worker_group *c)
{
	if (!c->shared)
		return;
	store_release(&c->shared->ends, 1u);
	next_turn(c);
	uint64_t give_up = now_ns() + STOP_TIMEOUT_NS;
	for (unsigned i = 0; i < c->plan.n; i++)
		while (c->pids[i] > 0 && now_ns() < give_up) {
			if (waitpid(c->pids[i], NULL, WNOHANG) == c->pids[i])
				c->pids[i] = 0;
			else
				sleep_ns(NS_PER_MS);
		}
	drop(c);
}

uint64_t group_errors(struct worker_group *c, char why[WORKER_WHY])
{
	uint64_t errors = 0;

	if (!c->shared && c->errors)
		memcpy(why, c->why, WORKER_WHY);
	if (!c->shared)
		return c->errors;
	for (unsigned i = 0; i < c->plan.n; i++) {
		const struct worker *w = group_worker(c, i);
		if (w->errors && !errors)
			memcpy(why, w->why, WORKER_WHY);
		errors += w->errors;
	}
	return errors;
}
