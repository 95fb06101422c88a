/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/harness/floor.h"

#include <sched.h>
#include <sys/socket.h>

#include "bench/harness/baseline.h"
#include "bench/harness/sync.h"

#define APART 256u /* the gap in bytes between shared words: processors prefetch adjacent cache lines */

/* Whether paxbench has only one core. It is set before the workers are forked and pinned. */
static bool shares_core;

/* Yields between polls on a single core, so that the other process can run. */
static void poll_again(void)
{
	if (shares_core)
		sched_yield();
}

static struct group_plan polling(struct group_plan plan, const char *name,
				 void (*turn)(struct worker *w, const void *with))
{
	shares_core = worker_cores() < 2;
	plan.name = name;
	plan.n = 2;
	plan.place = PLACE_TWO;
	plan.turn = turn;
	return plan;
}

/* ---- TCP: worker 0 sends a byte, and worker 1 echoes it; a byte of 1 tells it to stop ---- */

static bool send_byte(int fd, char byte)
{
	return send(fd, &byte, 1, MSG_NOSIGNAL) == 1;
}

static bool receive_byte(int fd, char *ret)
{
	ssize_t n;

	while ((n = recv(fd, ret, 1, MSG_DONTWAIT)) < 0 && errno == EAGAIN)
		poll_again();
	return n == 1;
}

static bool tcp_ask(struct worker *w, int fd, char *ret_over)
{
	uint64_t start = now_ns();

	if (!send_byte(fd, (char)!worker_goes_on(w)) || !receive_byte(fd, ret_over))
		return false;
	worker_record(w, start, now_ns());
	return true;
}

static void tcp_turn(struct worker *w, const void *with)
{
	int fd = baseline_socket(w);
	bool works = fd >= 0;
	char over = 0;

	(void)with;
	while (works && !over)
		works = w->index == 0 ? tcp_ask(w, fd, &over) : receive_byte(fd, &over) && send_byte(fd, over);
	if (!works)
		worker_fail(w, "a socket: the other end is gone");
}

struct group_plan floor_tcp(void)
{
	return polling(baseline_tcp(PLACE_TWO), "polling tcp", tcp_turn);
}

/* ---- shared memory ---- */

struct memory_shared {
	uint64_t ask; /* rises with each round trip; an odd value tells worker 1 to stop */
	unsigned char gap[APART];
	uint64_t answer;
};

static uint64_t await_change(const uint64_t *word, uint64_t from)
{
	uint64_t now;

	while ((now = load_acquire(word)) == from)
		poll_again();
	return now;
}

static void memory_ask(struct memory_shared *s, bool over)
{
	uint64_t before = load_relaxed(&s->ask);

	store_release(&s->ask, ((before | 1) + 1) | over);
	await_change(&s->answer, before);
}

static void memory_turn(struct worker *w, const void *with)
{
	struct memory_shared *s = worker_shared(w);

	(void)with;
	if (w->index == 1) {
		uint64_t ask = load_relaxed(&s->answer);

		do {
			ask = await_change(&s->ask, ask);
			store_release(&s->answer, ask);
		} while (!(ask & 1));
		return;
	}
	while (worker_goes_on(w)) {
		uint64_t start = now_ns();

		for (unsigned i = 0; i < BASELINE_BATCH; i++)
			memory_ask(s, false);
		baseline_record_batch(w, now_ns() - start, BASELINE_BATCH);
	}
	memory_ask(s, true);
}

struct group_plan floor_memory(void)
{
	return polling((struct group_plan){ .shared_bytes = sizeof(struct memory_shared) }, "polling memory",
		       memory_turn);
}
