/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/key/local_wait.h"

#include <errno.h>

#include "lib/key/local_lock.h"
#include "lib/session/lease.h"
#include "lib/session/owner.h"
#include "shm/gate/gate_wait.h"

#define COME_BACK_NS (100 * NS_PER_MS) /* a thread that returns to a queue within this time regains its position */
#define TRIES 16u                      /* lost races for a gate, after which the agent is asked */

/* ---- the session's records ---- */

/* Returns the index of the session's first record in shared memory. */
static uint32_t first_record(const struct paxshm_session *s)
{
	return (s->slot - 1) * s->tables->records_each + 1;
}

static struct gate_record *record_of(const struct paxshm_session *s, unsigned record)
{
	return &s->view.records[first_record(s) + record];
}

/* Chooses a record that is neither in use nor in `tried`, or returns -1. It prefers one that was recently left in this
 * gate's queue, and next one that is in no queue. */
static int record_choose(const struct paxshm_session *s, uint32_t gate, uint64_t tried)
{
	unsigned each = MIN(s->tables->records_each, GATE_RECORDS_EACH);
	uint64_t left = atom_load_relaxed(&s->waits.left);
	int out = -1, any = -1;

	for (unsigned record = 0; record < each && (out < 0 || left >> record); record++) {
		if (tried >> record & 1 || atom_load_relaxed(&s->waits.used[record]))
			continue;
		if (!(left >> record & 1)) {
			out = out < 0 ? (int)record : out;
			continue;
		}
		const struct gate_record *r = record_of(s, record);
		if (atom_load_relaxed(&r->gate) == gate &&
		    gate_record_state(atom_load_acquire(&r->state)) == GATE_RECORD_CANCELLED &&
		    sys_coarse_ns() < atom_load_relaxed(&s->waits.left_ns[record]) + COME_BACK_NS)
			return (int)record;
		any = (int)record;
	}
	return out < 0 ? any : out;
}

static int record_take(struct paxshm_session *s, uint32_t gate, uint64_t *tried)
{
	int record;

	/* The exchange is seq_cst, so that either paxshm_cancel() finds the record, or this thread sees the new value
	 * of `cancels`. */
	do
		record = record_choose(s, gate, *tried);
	while (record >= 0 && atom_exchange_seq_cst(&s->waits.used[record], 1)); /* another thread was faster */
	if (record >= 0)
		*tried |= 1ull << record;
	/* If the record now belongs to another session, this session has ended. */
	if (record >= 0 && s->view.slots[first_record(s) + (unsigned)record] != s->slot) {
		atom_store_release(&s->waits.used[record], 0);
		return -1;
	}
	return record;
}

/* Frees a record. `granted` means that the thread was handed the lock, so the record is in no queue. */
static void record_give(struct paxshm_session *s, int record, bool granted)
{
	uint64_t bit = 1ull << record;
	enum gate_state state = gate_record_state(atom_load_acquire(&record_of(s, (unsigned)record)->state));

	if (!granted && state != GATE_RECORD_FREE) {
		atom_store_relaxed(&s->waits.left_ns[record], sys_coarse_ns());
		atom_or_seq_cst(&s->waits.left, bit);
	} else if (atom_load_relaxed(&s->waits.left) & bit) {
		atom_and_seq_cst(&s->waits.left, ~bit);
	}
	atom_store_release(&s->waits.used[record], 0); /* pairs with the exchange in record_take() */
}

void local_wait_cancel(struct paxshm_session *s)
{
	for (unsigned record = 0; record < GATE_RECORDS_EACH; record++)
		if (atom_load_seq_cst(&s->waits.used[record]))
			gate_ring(&s->view, first_record(s) + record);
}

/* ---- waiting in the queue of the gate ---- */

/* Validates a gate that was handed to this thread. `since` is the host's incarnation before the wait. Returns 0, or
 * gives an invalid acquisition back and returns LOCAL_WAIT_ASK. */
static int accept(struct paxshm_lock_handle *l, const struct gate_place *p, uint64_t since,
		  struct wait_limit wait_limit)
{
	struct paxshm_session *s = l->session;
	/* The terms are read before gate_holds(), which then proves that the gate was handed over under these terms.
	 * That check is skipped if the incarnation is unchanged, because then the agent can neither have taken the gate
	 * away nor have written other terms. */
	uint64_t incarnation = atom_load_acquire(&s->view.terms[p->gate].incarnation);

	if (local_lock_confirm(l, p->count, p->died, incarnation) &&
	    (incarnation == since || gate_holds(&s->view.gates[p->gate], s->slot, p->count)))
		return 0;
	call_give_back(s, &(struct ring_completion){ .gate = p->gate, .count = p->count }, wait_limit);
	return LOCAL_WAIT_ASK;
}

/* Runs after each second of waiting, and when the agent holds the gate. Returns 0 to continue the wait. */
static int check_wait(const struct paxshm_lock_handle *l, const struct paxshm_acquire *how,
		      struct wait_limit wait_limit, int because)
{
	struct paxshm_session *s = l->session;

	if (because == GATE_WAIT_LOOK && session_poll_ended(s))
		return -ENOTCONN;
	if (because == GATE_WAIT_LOOK && wait_limit.interrupted && signal_is_pending())
		return -EINTR;
	/* The periodic check runs first, so that it is not overdue if the thread goes on to wait for the agent. */
	int rc = because == GATE_WAIT_LOOK ? wait_limit_look(wait_limit) : 0;

	if (rc)
		return rc;
	call_settle(s);
	/* Only the agent reports that there is no quorum. */
	if (how->no_quorum != PAXSHM_RETRY && lease_state(s, atom_load_acquire(&s->tables->incarnation)))
		return LOCAL_WAIT_ASK;
	if (because == GATE_WAIT_TELL || gate_owner(atom_load_acquire(&s->view.gates[l->gate].word)) == GATE_AGENT)
		call_report_gate(s, l->gate, wait_limit);
	return 0;
}

/* Waits with one record. Returns as gate_wait(), or LOCAL_WAIT_ASK. Afterwards the thread is in no queue. */
static int wait_with(struct paxshm_lock_handle *l, struct gate_place *p, const struct paxshm_acquire *how,
		     struct wait_limit wait_limit)
{
	struct paxshm_session *s = l->session;
	struct gate_wait_limit until = {
		.deadline_ns = wait_limit.deadline_ns,
		.cancels = wait_limit.cancels,
		.cancels_seen = wait_limit.cancels_seen,
		.serial = &s->view.terms[l->gate].serial,
		.serial_seen = l->serial,
		.interrupted = wait_limit.interrupted,
		.slept_ns = &l->timing.since_ns,
		.look_ns = wait_limit.watch ? &wait_limit.watch->look_ns : NULL,
	};
	struct wait_notice notice = { .session = s, .key = l->key, .key_len = l->key_len };
	int rc;

	wait_limit.notice = &notice;
	while ((rc = gate_wait(&s->view, p, &until)) > 0) {
		rc = check_wait(l, how, wait_limit, rc);
		if (rc)
			return gate_leave(&s->view, p, rc);
	}
	return rc;
}

/* Returns whether an earlier session of this slot left the record in the gate's queue. The caller then adds no further
 * record. Otherwise a cron job that keeps timing out on a long-held lock would use up the records and lengthen the
 * queue. */
static bool is_left_at_gate(const struct paxshm_session *s, unsigned record, uint32_t gate)
{
	const struct gate_record *r = record_of(s, record);

	return atom_load_relaxed(&r->gate) == gate &&
	       gate_record_state(atom_load_acquire(&r->state)) == GATE_RECORD_GONE;
}

static int wait_in_queue(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
			 uint64_t word)
{
	struct paxshm_session *s = l->session;
	uint64_t tried = 0, since = atom_load_acquire(&s->tables->incarnation);
	int record, rc;

	do {
		record = record_take(s, l->gate, &tried);
		if (record < 0)
			return LOCAL_WAIT_ASK;
		struct gate_place p = {
			.gate = l->gate, .slot = s->slot, .record = first_record(s) + (uint32_t)record, .seen = word
		};
		rc = wait_with(l, &p, how, wait_limit);
		record_give(s, record, rc == 0);
		/* Leaving may have made another waiter the first. If the agent holds the gate, no release will wake
		 * that waiter, so the agent is told. That includes a gate which now serves another key. */
		if ((wait_limit_ended(rc) || rc == -ENOENT) &&
		    gate_owner(atom_load_acquire(&s->view.gates[l->gate].word)) == GATE_AGENT)
			call_report_gate(s, l->gate, wait_limit);
		if (rc == 0)
			return accept(l, &p, since, wait_limit);
		if (rc == -EBUSY && is_left_at_gate(s, (unsigned)record, l->gate))
			return LOCAL_WAIT_ASK;
	} while (rc == -EBUSY);
	if (rc == -ENOENT) { /* the gate now serves another key */
		local_lock_set_gate(l, 0, 0);
		return LOCAL_WAIT_ASK;
	}
	/* A program whose waits are all shorter than a second never reaches check_wait(). */
	return rc == -ESTALE || (wait_limit_ended(rc) && session_poll_sparingly(s)) ? -ENOTCONN : rc;
}

/* ---- acquiring ---- */

/* For PAXSHM_NOWAIT: describes the process that held the gate when its word was `word`, and returns -EBUSY. Returns
 * LOCAL_WAIT_ASK if the holder has changed since. */
static int name_owner(const struct paxshm_lock_handle *l, uint64_t word, struct paxshm_who *ret)
{
	const struct paxshm_session *s = l->session;
	const struct gate_terms *terms = &s->view.terms[l->gate];
	uint32_t slot = gate_owner(word);

	who_from_host(s, s->host, ret);
	if (!who_from_session(s, slot, ret))
		return LOCAL_WAIT_ASK;
	ret->token = token_of_gate_checked(terms, gate_count(word));
	ret->since_ns = since_checked(s->tables, atom_load_relaxed(&s->view.gates[l->gate].since_ns));
	/* While a session owns the gate, its slot goes to no other session and the range of tokens stays. */
	return gate_holds(&s->view.gates[l->gate], slot, gate_count(word)) && local_lock_known(l) ? -EBUSY
												  : LOCAL_WAIT_ASK;
}

int local_wait_acquire(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
		       struct paxshm_who *ret_holder)
{
	struct paxshm_session *s = l->session;

	call_settle(s);
	for (unsigned i = 0; i < TRIES && local_lock_find(l); i++) {
		/* If others were waiting at this handle's last release, it joins the queue directly. There it takes
		 * turns with them, even while the agent holds the gate. */
		if (l->queued && l->queued == l->gate_count && !how->flags && how->no_quorum == PAXSHM_RETRY)
			return wait_in_queue(l, how, wait_limit, 0);
		switch (local_lock_take(l)) {
		case LOCAL_LOCK_OWNED: return 0;
		case LOCAL_LOCK_VOID:
			call_give_back(s, &(struct ring_completion){ .gate = l->gate, .count = l->gate_count },
				       wait_limit);
			return LOCAL_WAIT_ASK;
		case LOCAL_LOCK_NOT: break;
		}
		uint64_t word = gate_load_word(&s->view, l->gate);
		if (gate_owner(word) == 0)
			continue;
		if (gate_owner(word) == GATE_AGENT)
			break;
		bool lacks_lease = (how->no_quorum != PAXSHM_RETRY || how->flags & PAXSHM_NOWAIT) &&
				   lease_state(s, atom_load_acquire(&s->tables->incarnation));
		bool cut_off = lacks_lease && how->no_quorum != PAXSHM_RETRY;

		if (lacks_lease && session_poll_sparingly(s)) /* otherwise a polling try would never learn of the end */
			return -ENOTCONN;
		if (how->flags & PAXSHM_NOWAIT)
			return cut_off ? -ENETUNREACH : name_owner(l, word, ret_holder);
		if (how->flags & (PAXSHM_STAMPS | PAXSHM_ASYNC) || cut_off)
			break;
		return wait_in_queue(l, how, wait_limit, word);
	}
	return LOCAL_WAIT_ASK;
}
