/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/locks/async.h"

#include "shm/session/ring.h"
#include "lib/key/agent_grant.h"
#include "lib/file_lock/file_sequence.h"
#include "lib/key/timing.h"
#include "lib/session/lease.h"
#include "lib/session/owner.h"

#define RING_RESERVE 8u      /* entries of the request ring that are left free for blocking calls */
#define PROBE_NS NS_PER_S    /* interval of checks that the agent is responsive, the same as for a waiting thread */
#define CLOSE_POLL_NS 100000 /* interval of polling for answers while a session closes */

/* ---- waking the program ---- */

/* Ensures that the program calls paxshm_next_event() by `at_ns`. Setting the timer here could clear an expiry that
 * signals another event, so this wakes the program at once, and paxshm_next_event() then sets the timer. */
static void wake_by(struct paxshm_session *s, uint64_t at_ns)
{
	if (s->async.timer_ns && s->async.timer_ns <= at_ns)
		return;
	s->async.timer_ns = 1;
	session_stir(s);
}

/* ---- sending ---- */

static void post(struct paxshm_session *s, unsigned slot)
{
	struct async_acquire *a = &s->async.acquires[slot];

	ASSERT(!a->in_outbox);
	a->in_outbox = true;
	slot_queue_push(&s->async.outbox, slot);
}

static void unpost(struct paxshm_session *s, unsigned slot)
{
	if (s->async.acquires[slot].in_outbox)
		slot_queue_remove(&s->async.outbox, slot);
	s->async.acquires[slot].in_outbox = false;
}

/* Makes the request for the handle's key or, with the lock of a file, for the key of its present step. */
static void make_request(const struct async_acquire *a, struct ring_request *ret)
{
	const struct paxshm_lock_handle *l = a->handle;

	if (l->file) {
		struct paxshm_acquire how = file_sequence_options(l, &a->how);

		agent_grant_request(l->file->step.key, &how, how.mode, ret);
	} else {
		agent_grant_request(l, &a->how, a->how.mode, ret);
	}
}

static bool send_first(struct paxshm_session *s)
{
	unsigned slot = slot_queue_first(&s->async.outbox);
	struct async_acquire *a = &s->async.acquires[slot];
	struct ring_request request;

	if (ring_room(s->rings) <= RING_RESERVE)
		return false;
	if (a->stage == ASYNC_UNSENT) {
		make_request(a, &request);
		request.call = slot;
	} else {
		request = call_cancel_request(slot, a->withdrawn);
	}
	if (!ring_push(s->rings, &request))
		return false;
	slot_queue_pop(&s->async.outbox);
	a->in_outbox = false;
	a->stage = ASYNC_SENT;
	return true;
}

/* Returns whether anything was sent. The caller wakes the agent. */
static bool push_posted(struct paxshm_session *s)
{
	uint32_t before = s->async.outbox.count;

	while (s->async.outbox.count && send_first(s))
		;
	return s->async.outbox.count != before;
}

static void send_posted(struct paxshm_session *s)
{
	if (push_posted(s) || atom_load_relaxed(&s->async.owes_wake))
		session_wake_agent_once(s);
}

/* Sends as many requests as the ring has room for. If some remain, it asks the agent to report when there is room. */
static void flush(struct paxshm_session *s)
{
	send_posted(s);
	if ((s->async.outbox.count || s->calls.owed) && ring_watch(s->rings, RING_WATCH_ROOM)) {
		call_take_answers(s); /* the agent may have emptied the ring before it could see the bit */
		send_posted(s);
	}
}

/* Sends a new acquire. While earlier ones are in flight, the program is probably about to begin more. Waking the agent
 * for each would split the burst into many frames. So it waits for the agent's next turn, for a full ring, or until the
 * program asks for an event: at most one round trip of the cluster. */
static void flush_new(struct paxshm_session *s)
{
	bool is_burst = s->async.count > 1;

	if (is_burst && push_posted(s))
		session_wake_agent_if_idle(s);
	if (!is_burst || s->async.outbox.count || s->calls.owed)
		flush(s);
}

/* ---- beginning and withdrawing ---- */

/* Prepares the watch over the agent, and its notification of answers, for one more acquire. */
static void count_in_flight(struct paxshm_session *s)
{
	struct async_acquires *all = &s->async;

	if (!all->count) {
		all->agent = (struct agent_seen){ 0 };
		all->agent_hangs = false;
		all->probe_ns = all->active_ns + PROBE_NS;
	}
	atom_store_relaxed(&all->count, all->count + 1);
	if (!all->armed)
		ring_watch(s->rings, RING_WATCH_ANSWERS);
	all->armed = true;
}

static void begin_in_slot(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, uint32_t mode, unsigned slot)
{
	struct paxshm_session *s = l->session;
	struct async_acquires *all = &s->async;
	struct async_acquire *a = &all->acquires[slot];

	*a = (struct async_acquire){ .handle = l, .how = *how };
	a->how.mode = mode;
	a->due_ns = how->deadline_ns ? how->deadline_ns : NEVER;
	l->async_slot = (uint16_t)(slot + 1);
	/* Forgetting the gate keeps the handle off the uncontended path, which does not check `busy`. */
	local_lock_set_gate(l, 0, 0);
	all->active_ns = sys_now_ns();
	a->notice = (struct wait_notice){ .session = s, .key = l->key, .key_len = l->key_len, .is_name = l->is_name };
	/* The program's first, immediate call must not count as a second of waiting. */
	a->notice.next_look_ns = all->active_ns + PROBE_NS;
	count_in_flight(s);
	post(s, slot);
	flush_new(s);
	wake_by(s, MIN(a->due_ns, all->active_ns + PROBE_NS));
}

int async_begin(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, uint32_t mode)
{
	struct paxshm_session *s = l->session;
	int slot = -ENOTCONN;

	pthread_mutex_lock(&s->mutex);
	/* Checking the socket costs a system call. That is skipped while other acquires are in flight, because
	 * paxshm_next_event() then checks it regularly. */
	if (s->async.count || session_has_socket(s))
		slot = call_reserve(s);
	if (slot >= 0)
		begin_in_slot(l, how, mode, (unsigned)slot);
	bool waited = s->turn_waiters;
	pthread_mutex_unlock(&s->mutex);
	if (waited)
		session_wake_threads(s);
	return slot < 0 ? slot : -EINPROGRESS;
}

static void make_due(struct paxshm_session *s, unsigned slot)
{
	s->async.acquires[slot].stage = ASYNC_DUE;
	slot_queue_push(&s->calls.answered, slot);
}

/* Withdraws an acquire. If its request was sent, it ends only with the agent's answer, because only the agent knows
 * whether the grant came first. */
static void withdraw(struct paxshm_session *s, unsigned slot, int reason)
{
	struct async_acquire *a = &s->async.acquires[slot];
	struct call *c = &s->calls.slots[slot];
	bool again = a->withdrawn;

	a->withdrawn = reason;
	if (again)
		return;
	a->due_ns = sys_now_ns() + s->agent_timeout_ns;
	if (a->stage == ASYNC_UNSENT) {
		unpost(s, slot);
		c->state = CALL_ANSWERED;
		c->answer = (struct ring_completion){ .result = reason };
		make_due(s, slot);
	} else if (a->stage == ASYNC_PARKED) {
		make_due(s, slot);
	} else if (c->state == CALL_WAITING) {
		post(s, slot);
	}
}

int paxshm_lock_cancel(paxshm_lock_handle *l)
{
	int rc = handle_check(l);

	if (rc)
		return rc;
	struct paxshm_session *s = l->session;
	pthread_mutex_lock(&s->mutex);
	if (l->async_slot) {
		const struct async_acquire *a = &s->async.acquires[l->async_slot - 1];

		withdraw(s, l->async_slot - 1u, -ECANCELED);
		wake_by(s, a->stage == ASYNC_DUE ? 1 : a->due_ns);
		flush(s);
	} else {
		rc = -ESRCH;
	}
	pthread_mutex_unlock(&s->mutex);
	return rc;
}

/* Whether an acquire is in flight, or has left something for the library to do. */
static bool has_work(const struct paxshm_session *s)
{
	return s->async.count || (s->async.active_ns && (s->calls.owed || s->calls.unanswered));
}

/* Ends the acquire's pause, or withdraws it at its deadline. The timer is set for whichever of these is still ahead. */
static void tend_acquire(struct paxshm_session *s, unsigned slot, uint64_t now_ns)
{
	struct async_acquires *all = &s->async;
	struct async_acquire *a = &all->acquires[slot];

	wait_notice_look(&a->notice);
	if (a->stage == ASYNC_PARKED && now_ns >= a->pause_ns)
		make_due(s, slot);
	else if (a->stage == ASYNC_PARKED)
		all->timer_ns = MIN(all->timer_ns, a->pause_ns);
	if (!a->withdrawn && now_ns >= a->due_ns)
		withdraw(s, slot, -ETIMEDOUT);
	all->timer_ns = MIN(all->timer_ns, a->due_ns);
}

uint64_t async_tend(struct paxshm_session *s)
{
	struct async_acquires *all = &s->async;
	uint64_t now_ns = all->active_ns ? sys_now_ns() : 0;

	all->armed = has_work(s);
	if (!all->armed) {
		/* The timer keeps running for a while after the last acquire, so that the next one need not wake the
		 * program to set it. */
		bool was_active_lately = all->active_ns && now_ns < all->active_ns + PROBE_NS;

		all->timer_ns = was_active_lately ? now_ns + PROBE_NS : NEVER;
		return all->timer_ns;
	}
	ring_watch(s->rings, RING_WATCH_ANSWERS);
	call_take_answers(s);
	all->timer_ns = now_ns + PROBE_NS;
	for (unsigned slot = 0; slot < RING_CALLS; slot++)
		if (all->acquires[slot].handle)
			tend_acquire(s, slot, now_ns);
	if (now_ns >= all->probe_ns) {
		all->agent_hangs = call_agent_hangs(s, &all->agent);
		all->probe_ns = now_ns + PROBE_NS;
	}
	flush(s);
	return all->timer_ns;
}

/* ---- ending ---- */

static void give_back_file(struct paxshm_lock_handle *l)
{
	pthread_mutex_unlock(&l->session->mutex);
	file_sequence_give_back(l);
	pthread_mutex_lock(&l->session->mutex);
}

/* Frees the handle for other calls, and describes the outcome. `answer` may be NULL unless rc is 0 or -EBUSY. */
static enum async_outcome finish(struct paxshm_session *s, unsigned slot, int rc, const struct ring_completion *answer,
				 struct paxshm_event *event)
{
	struct async_acquire *a = &s->async.acquires[slot];
	struct paxshm_lock_handle *l = a->handle;

	bias_claim(&l->bias); /* this may not be the thread that began the acquire */
	event->kind = rc ? PAXSHM_EVENT_REFUSED : PAXSHM_EVENT_GRANTED;
	event->lock = l;
	event->grant.size = sizeof(event->grant);
	event->grant.flags = (uint32_t)-rc;
	if (rc == 0) {
		if (!l->file)
			agent_grant_accept(l, answer);
		local_lock_describe(l, &event->grant);
		memcpy(event->grant.stamp_ns, answer->stamp_ns, sizeof(answer->stamp_ns));
	} else if (rc == -EBUSY) {
		event->grant.holder.size = sizeof(event->grant.holder);
		who_from_answer(s, answer, &event->grant.holder);
	}
	if (l->timing.since_ns)
		timing_end(l, rc);
	l->async_slot = 0;
	a->handle = NULL;
	atom_store_relaxed(&s->async.count, s->async.count - 1);
	bool is_fatal = rc == -ENETUNREACH && a->how.no_quorum == PAXSHM_FAIL;

	if (rc && l->file)
		give_back_file(l);
	handle_leave_locked(l, rc == 0);
	return is_fatal ? ASYNC_FATAL : ASYNC_EVENT;
}

enum { ASK_AGAIN = 1, AWAIT_LEASE }; /* results of judge_grant(), besides 0 and negative errno */

/* Returns 0 if the grant is valid, an error that ends the acquire, ASK_AGAIN or AWAIT_LEASE. As in a blocking acquire,
 * a grant is valid if the lease is valid after the grant arrived. */
static int judge_grant(const struct paxshm_session *s, const struct async_acquire *a,
		       const struct ring_completion *grant)
{
	int rc = lease_state(s, grant->incarnation);

	if (rc == 0 && agent_grant_stands(s, grant))
		return 0;
	if (session_ended(s))
		return -ENOTCONN;
	if (rc == -ENETUNREACH && a->how.no_quorum != PAXSHM_RETRY)
		return rc;
	if (a->withdrawn)
		return a->withdrawn;
	return rc == -ENETUNREACH ? AWAIT_LEASE : ASK_AGAIN;
}

static enum async_outcome ask_again(struct paxshm_session *s, unsigned slot)
{
	s->calls.slots[slot].state = CALL_WAITING;
	s->async.acquires[slot].stage = ASYNC_UNSENT;
	post(s, slot);
	return ASYNC_NONE;
}

/* Reports the result of a file's step, and starts the next one. The call stays answered while the mutex is released, so
 * other threads can only withdraw the acquire. */
static enum async_outcome follow_sequence(struct paxshm_session *s, unsigned slot, int result,
					  struct paxshm_event *event)
{
	struct async_acquire *a = &s->async.acquires[slot];
	const struct file_step *step = &a->handle->file->step;

	pthread_mutex_unlock(&s->mutex);
	file_sequence_step(a->handle, &a->how, result);
	pthread_mutex_lock(&s->mutex);

	bool has_ended = step->kind == FILE_HELD || step->kind == FILE_FAILED;

	if (has_ended || a->withdrawn) {
		struct ring_completion answer = s->calls.slots[slot].answer;
		/* The result of a finished sequence overrides a timeout, but not a cancellation. */
		bool result_counts = has_ended && a->withdrawn != -ECANCELED;
		int rc = result_counts ? step->error : a->withdrawn;

		call_free(s, slot);
		return finish(s, slot, rc, &answer, event);
	}
	if (step->kind == FILE_ASK)
		return ask_again(s, slot);
	a->stage = ASYNC_PARKED;
	a->pause_ns = step->until_ns;
	wake_by(s, a->pause_ns);
	return ASYNC_NONE;
}

/* Returns the result of a file's pause, or of the request for one of its later keys. The sequence checks the lease of
 * such a key itself. A pause that the deadline has ended allows one more try. */
static int result_of_later_step(const struct async_acquire *a, const struct ring_completion *answer)
{
	const struct file_step *step = &a->handle->file->step;

	if (step->kind != FILE_ASK)
		return a->withdrawn == -ECANCELED ? -ECANCELED : 0;
	int rc = agent_grant_result(step->key, a->how.mode, answer);

	if (rc == 0)
		agent_grant_accept(step->key, answer);
	return rc;
}

/* Judges the answer to the request for the handle's own key, whose `result` is that of agent_grant_result(). Returns as
 * judge_grant(). */
static int judge_answer(const struct paxshm_session *s, const struct async_acquire *a, int result,
			const struct ring_completion *answer)
{
	if (a->withdrawn == -ECANCELED)
		return -ECANCELED;
	if (result)
		return result;
	int rc = judge_grant(s, a, answer);

	/* A grant that arrives after the deadline counts, except for a file, whose lock needs further steps. */
	if (rc == 0 && a->handle->file)
		return a->withdrawn;
	return rc;
}

static enum async_outcome act_on_answer(struct paxshm_session *s, unsigned slot, struct paxshm_event *event)
{
	struct async_acquire *a = &s->async.acquires[slot];
	struct call *c = &s->calls.slots[slot];

	unpost(s, slot); /* an unsent CANCEL would otherwise cancel the next request in this slot */
	call_withhold(s, slot, false);
	if (a->handle->file && a->handle->file->step.key != a->handle)
		return follow_sequence(s, slot, result_of_later_step(a, &c->answer), event);
	int result = agent_grant_result(a->handle, a->how.mode, &c->answer);
	int rc = judge_answer(s, a, result, &c->answer);

	if (rc == 0 && a->handle->file) {
		agent_grant_accept(a->handle, &c->answer);
		return follow_sequence(s, slot, 0, event);
	}
	if (rc == AWAIT_LEASE) {
		call_withhold(s, slot, true);
		a->stage = ASYNC_PARKED;
		return ASYNC_NONE;
	}
	if (rc == ASK_AGAIN)
		return ask_again(s, slot);
	enum async_outcome outcome = finish(s, slot, rc, &c->answer, event);
	bool refuses_grant = rc && result == 0;

	if (refuses_grant)
		call_decline(s, slot);
	else
		call_free(s, slot);
	return outcome;
}

enum async_outcome async_next_answered(struct paxshm_session *s, struct paxshm_event *event)
{
	enum async_outcome outcome = ASYNC_NONE;

	if (!s->async.count)
		return ASYNC_NONE;
	call_take_answers(s);
	while (!outcome && s->calls.answered.count)
		outcome = act_on_answer(s, slot_queue_pop(&s->calls.answered), event);
	flush(s);
	return outcome;
}

static bool gets_no_answer(const struct paxshm_session *s, const struct async_acquire *a, uint64_t now_ns)
{
	bool must_not_block = a->how.flags & PAXSHM_NOWAIT || a->how.no_quorum != PAXSHM_RETRY;
	bool is_overdue = a->withdrawn && now_ns >= a->due_ns;

	return session_ended(s) || is_overdue || (must_not_block && s->async.agent_hangs);
}

/* Ends an acquire without an answer. If the request was sent, the slot stays in use until the agent answers, and a late
 * grant is then given back. */
static void abandon(struct paxshm_session *s, unsigned slot, struct paxshm_event *event)
{
	const struct async_acquire *a = &s->async.acquires[slot];

	unpost(s, slot);
	if (a->stage == ASYNC_UNSENT)
		call_free(s, slot);
	else
		call_abandon(s, slot);
	finish(s, slot, a->withdrawn == -ECANCELED ? -ECANCELED : -ENOTCONN, NULL, event);
}

enum async_outcome async_next_unanswered(struct paxshm_session *s, struct paxshm_event *event)
{
	if (!s->async.count)
		return ASYNC_NONE;
	uint64_t now_ns = sys_now_ns();

	for (unsigned slot = 0; slot < RING_CALLS; slot++) {
		const struct async_acquire *a = &s->async.acquires[slot];

		if (a->handle && s->calls.slots[slot].state == CALL_WAITING && gets_no_answer(s, a, now_ns)) {
			abandon(s, slot, event);
			return ASYNC_EVENT;
		}
	}
	return ASYNC_NONE;
}

void async_close(struct paxshm_session *s, uint64_t deadline_ns)
{
	struct paxshm_event unread = { 0 };

	if (!has_work(s))
		return;
	pthread_mutex_lock(&s->mutex);
	for (unsigned slot = 0; slot < RING_CALLS; slot++)
		if (s->async.acquires[slot].handle)
			withdraw(s, slot, -ECANCELED);
	for (;;) {
		call_take_answers(s);
		if (async_next_answered(s, &unread))
			continue;
		bool is_settled = !s->async.count && !s->calls.owed;

		if (is_settled || sys_now_ns() >= deadline_ns || atom_load_acquire(&s->rings->closed))
			break;
		pthread_mutex_unlock(&s->mutex);
		nanosleep(&(struct timespec){ .tv_nsec = CLOSE_POLL_NS }, NULL);
		pthread_mutex_lock(&s->mutex);
	}
	for (unsigned slot = 0; slot < RING_CALLS; slot++) /* call_close() can take the slot of an abandoned call */
		if (s->async.acquires[slot].handle)
			abandon(s, slot, &unread);
	pthread_mutex_unlock(&s->mutex);
}
