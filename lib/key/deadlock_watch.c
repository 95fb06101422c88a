/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/key/deadlock_watch.h"

#include <unistd.h>

#include "lib/base/print.h"
#include "lib/convention/enclosing.h"
#include "lib/file/file_key.h"
#include "lib/job/batch_job.h"
#include "lib/file_lock/file_exclusion.h"
#include "lib/process/proc_pids.h"
#include "lib/process/process_role.h"
#include "lib/session/owner.h"
#include "shm/session/ring.h"

#define IDLE_NS NS_PER_S            /* delay until the next check if the thread had nothing to report */
#define REPEAT_NS (500 * NS_PER_MS) /* the same after a report */
#define RETRY_NS (50 * NS_PER_MS)   /* the same if the ring had no room for the report */
#define LASTING_NS (9 * NS_PER_S)   /* from the verdict to the message; the verdict itself takes at least a second */

/* ---- enclosing locks ---- */

void deadlock_watches_init(struct deadlock_watches *d, bool asks, const char *enclosing)
{
	struct wait_hold hold = { .kind = HOLD_ENCLOSING };

	*d = (struct deadlock_watches){ .asks = asks };
	while (d->n_enclosing < ENCLOSING_MAX && enclosing_next(&enclosing, &hold.key_hash, &hold.token))
		d->enclosing[d->n_enclosing++] = hold;
}

bool deadlock_is_enclosed(const struct paxshm_session *s, const void *key, size_t len, uint64_t *ret_token)
{
	const struct deadlock_watches *d = &s->deadlocks;
	uint64_t hash = enclosing_hash(s->tables->space, key, len);

	for (unsigned i = d->n_enclosing; i-- > 0;) {
		if (d->enclosing[i].key_hash == hash) {
			*ret_token = d->enclosing[i].token;
			return true;
		}
	}
	return false;
}

/* ---- the locks of this thread; the caller holds the mutex ---- */

static bool is_held_by_this_thread(const struct paxshm_lock_handle *l)
{
	bool ours = l->thread ? l->thread == handle_thread_number() : l->acquirer == bias_this_thread();

	return ours && !l->is_name && (atom_load_acquire(&l->depth) || (!l->async_slot && file_exclusion_keys(l)));
}

/* Returns whether anybody waits for a lock that this handle holds. GATE_CLOSING counts, because the agent closes a gate
 * when a request or another host waits for it. */
static bool is_wanted(const struct paxshm_lock_handle *l)
{
	const struct paxshm_session *s = l->session;
	struct lock_value value;

	if (atom_load_relaxed(&l->mode) == PAXSHM_EX) {
		uint64_t word = atom_load_acquire(&s->view.gates[atom_load_relaxed(&l->gate)].word);

		return gate_top(word) || gate_flags(word) & GATE_CLOSING;
	}
	return (table_read(s->tables, l->key, l->key_len, &value) > 0 && value.waiting) ||
	       waiters_here(s, l->key, l->key_len);
}

static void add_if_wanted(struct wait_report *report, const struct paxshm_lock_handle *l, bool is_by_key)
{
	if (report->n_holds < WAIT_HOLDS_MAX && is_wanted(l))
		report->holds[report->n_holds++] = (struct wait_hold){
			.key_hash = enclosing_hash(l->session->tables->space, l->key, l->key_len),
			.token = atom_load_relaxed(&l->token),
			.kind = is_by_key || report->asks ? HOLD_CERTAIN : HOLD_BY_HANDLE,
		};
}

/* Adds this thread's locks and the enclosing locks to the report. It skips a lock of this thread that nobody waits for,
 * which cannot be in a cycle. The agent checks whether each lock is still held. */
static void collect_holds(const struct paxshm_session *s, struct wait_report *report)
{
	const struct deadlock_watches *d = &s->deadlocks;
	struct handle_walk walk = { s->handles, s->by_key.first };

	for (const struct paxshm_lock_handle *l; report->n_holds < WAIT_HOLDS_MAX && (l = handle_walk_next(&walk));) {
		if (!is_held_by_this_thread(l))
			continue;
		add_if_wanted(report, l, l->thread);
		if (file_exclusion_keys(l) < 2)
			continue;
		add_if_wanted(report, l->file->second, l->thread);
		if (l->file->link && l->file->link->is_granted)
			add_if_wanted(report, l->file->link->key, l->thread);
	}
	for (unsigned i = 0; i < d->n_enclosing && report->n_holds < WAIT_HOLDS_MAX; i++)
		report->holds[report->n_holds++] = d->enclosing[i];
}

/* ---- a wait for a lock of the thread itself ---- */

bool deadlock_thread_holds(struct paxshm_session *s, const void *key, size_t len)
{
	bool holds = false;

	pthread_mutex_lock(&s->mutex);
	struct handle_walk walk = { s->handles, s->by_key.first };

	for (const struct paxshm_lock_handle *l; !holds && (l = handle_walk_next(&walk));)
		holds = l->key_len == len && memcmp(l->key, key, len) == 0 && is_held_by_this_thread(l);
	pthread_mutex_unlock(&s->mutex);
	return holds;
}

/* ---- the report; the caller holds the mutex ---- */

static bool take_place(struct paxshm_session *s, struct deadlock_watch *w)
{
	while (w->place < RING_WAITS && atom_load_relaxed(&s->rings->waits[w->place]))
		w->place++;
	if (w->place == RING_WAITS) {
		w->place = 0;
		return false;
	}
	w->number = s->deadlocks.number = s->deadlocks.number % WAIT_NUMBER_MAX + 1;
	atom_store_relaxed(&s->rings->verdicts[w->place], 0);
	atom_store_relaxed(&s->rings->waits[w->place], w->number); /* pushing the request publishes both stores */
	return true;
}

/* Returns the time until the next look. Reports leave half of the ring to other requests, and never wait for room: the
 * agent may be stopped. */
static uint64_t send_report(struct paxshm_session *s, struct deadlock_watch *w)
{
	struct wait_report report = { .asks = atom_load_relaxed(&s->deadlocks.asks) };
	struct ring_request request = { .op = REQUEST_EDGE,
					.call = CALL_NONE,
					.limit = w->wanted->limit,
					.mode = (uint8_t)w->mode,
					.key_len = (uint8_t)w->wanted->key_len };

	collect_holds(s, &report);
	if (!report.n_holds || (!w->number && !take_place(s, w)))
		return IDLE_NS;
	if (ring_room(s->rings) < RING_REQUESTS / 2)
		return RETRY_NS;
	report.place = w->place;
	report.number = w->number;
	memcpy(request.key, w->wanted->key, w->wanted->key_len);
	(void)call_post_long(s, &request, &report, wait_report_len(&report), (struct wait_limit){ .deadline_ns = 0 });
	return REPEAT_NS;
}

/* ---- the message ---- */

struct cycle { /* on the heap, because a waiting thread may have a small stack */
	struct paxshm_deadlock_member members[PAXSHM_DEADLOCK_MAX];
	char held[ESCAPED_MAX], wanted[ESCAPED_MAX];
};

/* Another member of the cycle may have locked the stream. */
static void print_cycle(struct cycle *c, int n)
{
	uint32_t doubts = 0;

	if (ftrylockfile(stderr))
		return;
	for (int i = 0; i < n; i++)
		doubts |= c->members[i].flags;
	for (int i = 0; i < n && print_error_has_room(); i++) {
		const struct paxshm_deadlock_member *m = &c->members[i], *next = &c->members[(i + 1) % n];

		print_error("paxshm: %s: pid %u (%s) on %s %s %s and waits for %s%s\n",
			    doubts ? "possible deadlock" : "deadlock", m->who.pid, m->who.program, m->who.host,
			    m->flags & PAXSHM_ENCLOSED ? "runs under paxctl lock" : "holds",
			    escape_key(m->key, m->key_len, c->held), escape_key(next->key, next->key_len, c->wanted),
			    i == n - 1 ? "; see paxshm_deadlock(3)" : "");
		fflush(stderr); /* freopen() makes it buffered, and a deadlocked program ends by a signal */
	}
	funlockfile(stderr);
}

/* Prints the cycle once two searches, LASTING_NS apart, have found the same acquisitions. The verdict alone does not
 * suffice, because it stays when another member gives up. Returns 0 or -EINTR. */
static int explain_verdict(struct deadlock_watch *w)
{
	static uint64_t printed; /* so that a program that retries after a timeout does not repeat the message */
	struct cycle *c = malloc(sizeof(*c));
	uint64_t hash = 0;

	if (!c)
		return 0;
	c->members[0].size = sizeof(c->members[0]);
	int n = paxshm_deadlock(w->wanted->session, w->wanted->key, w->wanted->key_len,
				MIN(w->deadline_ns, sys_now_ns() + REPEAT_NS), c->members, PAXSHM_DEADLOCK_MAX);

	for (int i = 0; i < n; i++)
		hash += hash_bytes(c->members[i].who.token, c->members[i].key, c->members[i].key_len);
	if (n > 0 && hash == w->cycle && atom_exchange_seq_cst(&printed, hash) != hash)
		print_cycle(c, n);
	w->search_ns = n > 0 && hash == w->cycle ? NEVER : sys_now_ns() + LASTING_NS;
	w->cycle = hash;
	free(c);
	return n == -EINTR ? n : 0;
}

/* This and the next look for a lock that this thread holds and somebody wants, and return false if there is none. */
static bool name_own_hold(struct paxshm_session *s, char ret[ESCAPED_MAX])
{
	const struct paxshm_lock_handle *l;

	pthread_mutex_lock(&s->mutex);
	struct handle_walk walk = { s->handles, s->by_key.first };

	while ((l = handle_walk_next(&walk)) && (l->is_auxiliary || !is_held_by_this_thread(l) || !is_wanted(l)))
		;
	if (l)
		escape_key(l->key, l->key_len, ret);
	pthread_mutex_unlock(&s->mutex);
	return l;
}

static bool name_enclosing_hold(struct paxshm_session *job, char ret[ESCAPED_MAX])
{
	const struct deadlock_watches *d = &job->deadlocks;
	struct paxshm_lock_info lock = PAXSHM_INIT(lock);

	for (uint32_t cursor = 0; d->n_enclosing && paxshm_next_lock(job, &cursor, &lock) == 1;)
		for (unsigned i = 0; (lock.waiting || lock.waiters) && i < d->n_enclosing; i++)
			if (!key_is_of_file(lock.key, lock.key_len) &&
			    enclosing_hash(job->tables->space, lock.key, lock.key_len) == d->enclosing[i].key_hash)
				return escape_key(lock.key, lock.key_len, ret);
	return false;
}

/* The same for the wanted lock itself, if a paxctl lock above this process has it. The environment alone is no proof,
 * because a submitted job inherits it. */
static bool name_enclosing_wanted(const struct paxshm_lock_handle *l, char ret[ESCAPED_MAX])
{
	const struct deadlock_watches *d = &l->session->deadlocks;
	struct process_stat st = { .parent = proc_self() };

	for (unsigned i = 0; !l->limit && i < d->n_enclosing; i++)
		if (d->enclosing[i].key_hash == enclosing_hash(l->session->tables->space, l->key, l->key_len))
			while (process_stat(st.parent, &st))
				if (process_guards_lock(&st))
					return escape_key(l->key, l->key_len, ret);
	return false;
}

static bool name_hold(const struct deadlock_watch *w, struct paxshm_session *other, char ret[ESCAPED_MAX])
{
	return name_enclosing_wanted(w->wanted, ret) ||
	       (other && (name_own_hold(other, ret) || (!other->files.job && name_enclosing_hold(other, ret))));
}

/* No agent sees a cycle that runs through both sessions of lib/session/files.h, or through a paxctl job inside a lock.
 * So a thread says once in each process that it has waited long, and holds a lock elsewhere that somebody wants. */
static void explain_wait_across(const struct deadlock_watch *w, struct paxshm_session *other)
{
	static uint32_t printed;
	struct cycle *c = atom_load_relaxed(&printed) || batch_warnings_silenced() ? NULL : malloc(sizeof(*c));

	if (c && name_hold(w, other, c->held) && !ftrylockfile(stderr)) {
		if (print_error_has_room() && !atom_exchange_seq_cst(&printed, 1u))
			print_error(
				"paxshm: possible deadlock: pid %d holds %s, which others want, and has waited 10 s "
				"for %s; see paxshm_deadlock(3)\n",
				(int)getpid(), c->held, escape_key(w->wanted->key, w->wanted->key_len, c->wanted));
		fflush(stderr);
		funlockfile(stderr);
	}
	free(c);
}

/* ---- the periodic check ---- */

int deadlock_watch_look(struct wait_watch *watch)
{
	struct deadlock_watch *w = (struct deadlock_watch *)watch;
	struct paxshm_session *s = w->wanted->session;
	uint16_t verdict = w->number ? atom_load_relaxed(&s->rings->verdicts[w->place]) : 0;
	bool asks = atom_load_relaxed(&s->deadlocks.asks);

	if (asks && verdict == wait_verdict(w->number, true))
		return -EDEADLK;
	struct paxshm_session *other = s->files.job; /* the other one of a job's two sessions */

	if (!other)
		other = atom_load_acquire(&s->files.session);
	if (!w->first_look_ns)
		w->first_look_ns = sys_now_ns();
	if ((other || s->deadlocks.n_enclosing) && !verdict && sys_now_ns() >= w->first_look_ns + LASTING_NS)
		explain_wait_across(w, other);
	pthread_mutex_lock(&s->mutex);
	uint64_t pause_ns = send_report(s, w);

	pthread_mutex_unlock(&s->mutex);
	watch->look_ns = sys_now_ns() + pause_ns;
	/* A search only follows a report, so that it cannot fill the ring of a stopped agent either. */
	if (verdict && !asks && pause_ns == REPEAT_NS && sys_now_ns() >= w->search_ns && !batch_warnings_silenced())
		return explain_verdict(w);
	return 0;
}

void deadlock_watch_end(const struct deadlock_watch *w)
{
	/* seq_cst: pairs with the load in the agent's still_waits(). */
	atom_store_seq_cst(&w->wanted->session->rings->waits[w->place], 0);
}
