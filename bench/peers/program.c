/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/peers/program.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BATON_NS (20 * NS_PER_MS) /* a program that waits for its baton checks so often whether the turn has ended */

/* Writes a key of fixed length: the directory, `name`, and `number` padded with zeros. */
static void name_key(struct lock *lock, const char *name, unsigned number)
{
	int length = snprintf(lock->key, sizeof(lock->key), KEY_DIRECTORY "%s.", name);

	ASSERT(length > 0 && length < (int)PEER_KEY);
	snprintf(lock->key + length, sizeof(lock->key) - (size_t)length, "%0*u", (int)PEER_KEY - length, number);
	lock->number = number;
}

void program_init(struct program *p, const struct worker *w)
{
	char unique[20];

	p->seed = w->index + 1;
	p->begins = p->host == 0;
	for (unsigned i = 0; i < p->pattern->keys; i++)
		name_key(&p->locks[i], p->pattern->name, i);
	if (p->pattern->keys)
		return;
	snprintf(unique, sizeof(unique), "%x-%x", (unsigned)getpid(), (uint32_t)now_ns());
	name_key(p->locks, unique, 0);
}

/* Makes the next unused key by incrementing its digits. Formatting it would add a tenth to a batched acquire. */
static const struct lock *next_fresh(struct lock *lock)
{
	for (char *digit = lock->key + PEER_KEY - 1; ++*digit > '9'; digit--)
		*digit = '0';
	return lock;
}

static unsigned random_below(struct program *p, unsigned n)
{
	return (unsigned)rand_r(&p->seed) % n;
}

/* Chooses a key's index, mostly among the keys of the program's own host. Key k belongs to host k % PEER_HOSTS. */
static unsigned choose_number(struct program *p)
{
	unsigned keys = p->pattern->keys, host = p->host;

	if (keys < PEER_HOSTS)
		return 0;
	if (random_below(p, 100) >= PROGRAM_OWN_PERCENT)
		host = (host + 1 + random_below(p, PEER_HOSTS - 1)) % PEER_HOSTS;
	return host + PEER_HOSTS * random_below(p, (keys - host + PEER_HOSTS - 1) / PEER_HOSTS);
}

const struct lock *program_choose(struct program *p)
{
	if (!p->pattern->keys)
		return next_fresh(p->locks);
	struct lock *lock = &p->locks[choose_number(p)];

	lock->shared = random_below(p, 100) < p->pattern->shared_percent;
	return lock;
}

static void record(struct worker *w, uint64_t ns, unsigned operations)
{
	histogram_add(&w->seen, ns * PS_PER_NS / operations);
	w->done += operations;
}

static bool time_pairs(const struct lock_calls *calls, struct worker *w, const struct lock *lock)
{
	uint64_t start = now_ns();

	if (calls->repeat ? !calls->repeat(w, lock) : !calls->acquire(w, lock) || !calls->release(w, lock))
		return false;
	record(w, now_ns() - start, calls->repeat ? PROGRAM_REPEATS : 1);
	return true;
}

static bool fresh_pair(const struct lock_calls *calls, struct worker *w, const struct lock *lock)
{
	uint64_t start = now_ns();

	if (!calls->acquire(w, lock))
		return false;
	record(w, now_ns() - start, 1);
	return calls->release(w, lock);
}

/* Times the acquire of the key that the previous host has used, and then uses a fresh key for the next host. No key
 * serves twice, because a paxshm node stops keeping a lock after two recalls, which would hide the recall. */
static bool moved_pair(struct program *p, struct worker *w)
{
	struct baton *own = &p->batons[p->host], *next = &p->batons[(p->host + 1) % PEER_HOSTS];
	struct lock lock = { 0 };

	if (!p->begins) {
		futex_wait_ns(&own->passed, 0, BATON_NS);
		if (!swap_acq_rel(&own->passed, 0u))
			return true;
		memcpy(lock.key, own->key, sizeof(lock.key));
		if (!fresh_pair(p->calls, w, &lock))
			return false;
	}
	p->begins = false;
	lock = *program_choose(p);
	lock.used_again = true;
	uint64_t start = now_ns();

	if (!p->calls->acquire(w, &lock) || !p->calls->release(w, &lock))
		return false;
	sleep_ns(now_ns() - start); /* lets the servers finish what follows a release */
	memcpy(next->key, lock.key, sizeof(next->key));
	store_release(&next->passed, 1u);
	futex_wake(&next->passed, 1);
	return true;
}

/* Runs the critical section. If another program released the lock after `asked_ns`, it records the hand-off's time. */
static enum visit time_handoff(struct program *p, struct worker *w, struct exclusion *section, uint64_t asked_ns)
{
	uint64_t granted_ns = now_ns(), released_ns = load_acquire(&section->released_ns);
	enum visit visit = exclusion_visit(section, w->index, false, p->pattern->hold_ns);

	if (visit == VISIT_NEW_HOLDER && asked_ns < released_ns)
		record(w, granted_ns - released_ns, 1);
	store_release(&section->released_ns, now_ns());
	return visit;
}

static enum step contended_pair(struct program *p, struct worker *w, const struct lock *lock)
{
	struct exclusion *section = &p->sections[lock->number];
	enum figure figure = p->pattern->figure;
	uint64_t asked_ns = figure == FIGURE_PAIRS ? 0 : now_ns();

	if (!p->calls->acquire(w, lock))
		return STEP_FAILED;
	if (figure == FIGURE_TURNS)
		histogram_add(&w->seen, (now_ns() - asked_ns) * PS_PER_NS);
	enum visit visit = figure == FIGURE_HANDOFF
				   ? time_handoff(p, w, section, asked_ns)
				   : exclusion_visit(section, w->index, lock->shared, p->pattern->hold_ns);

	w->done += figure == FIGURE_PAIRS || (figure == FIGURE_TURNS && visit == VISIT_NEW_HOLDER);
	bool released = p->calls->release(w, lock);

	return visit == VISIT_OVERLAP ? STEP_OVERLAP : released ? STEP_DONE : STEP_FAILED;
}

enum step program_step(struct program *p, struct worker *w)
{
	if (p->pattern->figure == FIGURE_MOVED)
		return moved_pair(p, w) ? STEP_DONE : STEP_FAILED;
	const struct lock *lock = program_choose(p);

	if (p->pattern->figure == FIGURE_PAIR)
		return time_pairs(p->calls, w, lock) ? STEP_DONE : STEP_FAILED;
	if (!p->pattern->keys)
		return fresh_pair(p->calls, w, lock) ? STEP_DONE : STEP_FAILED;
	return contended_pair(p, w, lock);
}
