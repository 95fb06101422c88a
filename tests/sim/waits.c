/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim.h"

#include "shm/gate/gate_read.h"
#include "shm/lock_access.h"
#include "shm/gate/gate_words.h"

/* One host lock, and who waits for it. */
struct scene {
	const struct sim *sim;
	const struct host *host;
	const struct host_lock *lock;
	uint32_t gate;
	const struct tables *tables;
	uint32_t row;
	struct lock_value value;
	bool awaits_command;       /* the last command about the key is not applied yet */
	bool has_local_waiter;     /* at the gate, or by a request */
	struct lock_access oldest; /* what the oldest local waiter wants */
};

static struct scene scene_of(const struct sim *s, const struct host *h, const struct state_view *view, uint32_t gate)
{
	const struct host_lock *l = &view->locks[gate];
	const struct request *first = &view->claims[l->head];
	struct scene x = { .sim = s, .host = h, .lock = l, .gate = gate, .oldest = { .mode = LOCK_MODE_EX } };
	uint64_t suspended_ns = host_clock(s, h) - host_mono_clock(s, h);
	struct gate_view v = gates_view(h);
	struct gate_waiter waiter = { 0 };
	uint32_t at_gate = 0;

	x.tables = l->name ? &tables_names(h->memory.tables)->table : h->memory.tables;
	x.row = l->key_len ? table_find(x.tables, l->key, l->key_len) : 0;
	if (x.row)
		x.value = table_value(x.tables, x.row);
	if (!l->name)
		gate_read_queue(&v, gate, &waiter, 1, &at_gate);
	x.awaits_command = l->number >= view->header->first_number;
	x.has_local_waiter = l->head || at_gate;
	if (l->head && (!at_gate || first->since_ns <= waiter.since_ns + suspended_ns))
		x.oldest = (struct lock_access){ (uint8_t)first->mode,
						 first->op == REQUEST_PERMIT ? (uint16_t)first->limit : 0 };
	return x;
}

/* ---- each of these returns NULL, or why the waiters are stalled ---- */

static const char *stall_unrequested(const struct scene *x)
{
	const struct host_lock *l = x->lock;
	bool conflicts_with_permits =
		l->sharers && !lock_access_equal(x->oldest, (struct lock_access){ LOCK_MODE_PR, l->limit });
	bool table_is_full = l->key_len && l->full_tries && agent_rechecks(x->host->agent, x->gate);

	return !x->has_local_waiter || conflicts_with_permits || table_is_full ? NULL : "it has not asked the cluster";
}

static const char *stall_queued(const struct scene *x)
{
	const struct tables *t = x->tables;
	uint32_t head = x->row ? tables_row(t, x->row)->queue_head : 0, at = head;

	while (at && (tables_wait(t, at)->host != x->host->id ||
		      tables_wait(t, at)->incarnation != x->host->memory.tables->incarnation))
		at = tables_wait(t, at)->next;
	if (!at)
		return "it is missing from the cluster's queue";
	struct lock_access asked = lock_wait_access(tables_wait(t, at));

	if (!x->has_local_waiter)
		return "it stays queued without a waiter";
	if (asked.mode == LOCK_MODE_EX && x->oldest.mode == LOCK_MODE_PR)
		return "it stays queued for a writer that has gone";
	if (asked.limit != x->oldest.limit)
		return "it stays queued with a limit that its oldest waiter does not want";
	if (x->lock->n_waiting > x->lock->n_blocking)
		return "a try waits in the queue";
	return at == head && lock_value_fits(&x->value, asked) ? "it is first, and no holder conflicts with it" : NULL;
}

static const char *stall_exclusive(const struct scene *x)
{
	const struct host_lock *l = x->lock;
	struct gate_view v = gates_view(x->host);
	uint64_t word = gate_load_word(&v, x->gate);
	bool needs_agent = l->head || x->value.waiting > l->queued || l->release_unused;

	if (!needs_agent && !x->has_local_waiter)
		return NULL;
	if (gate_owner(word) == GATE_AGENT) /* After a direct hand-off, the log's grant will wake the agent. */
		return l->queued ? NULL : "it owns the gate, and does not pass the lock on";
	if (l->n_waiting > l->n_blocking)
		return "a try has no answer";
	return !needs_agent || gate_flags(word) & GATE_CLOSING ? NULL : "the gate is open, so no release is reported";
}

static const char *stall_shared(const struct scene *x)
{
	const struct host_lock *l = x->lock;

	if ((!x->has_local_waiter && !x->value.waiting) || refills_excuse_wait(x->sim, x->host, l))
		return NULL;
	if (!l->sharers && !readers_will_report(x->sim, x->host, x->gate))
		return "no holder will report its release";
	if (l->n_waiting > l->n_blocking)
		return "a try has no answer";
	bool reader_is_next = x->oldest.mode == LOCK_MODE_PR && !x->oldest.limit && !x->value.waiting;

	return reader_is_next ? "a reader waits behind no writer" : NULL;
}

static const char *stall_delegated(const struct scene *x)
{
	const struct host_lock *l = x->lock;
	bool table_is_full = l->conversion == CONVERSION_PAUSED && agent_rechecks(x->host->agent, x->gate);

	if (l->name)
		return l->sharers ? NULL : "it keeps a name that no program has";
	if (l->conversion)
		return x->awaits_command || l->queued || table_is_full ? NULL : "it has not asked for a conversion";
	return l->mode == LOCK_MODE_EX ? stall_exclusive(x) : stall_shared(x);
}

static const char *stall(const struct scene *x)
{
	switch (x->lock->state) {
	case HOST_LOCK_NONE: return stall_unrequested(x);
	case HOST_LOCK_DELEGATED: return stall_delegated(x);
	case HOST_LOCK_PERMITTED: return "it keeps a permit that no program has";
	default: break;
	}
	if (x->awaits_command)
		return NULL;
	return x->lock->state == HOST_LOCK_ACQUIRING ? stall_queued(x) : "it waits for a command that is applied";
}

/* ---- what programs are about to do ---- */

/* Whether a thread is in this phase at the gate. A dead program counts until the agent has ended its session, and a
 * report until the agent has read it. */
static bool is_due(const struct host *h, uint32_t gate, enum gates_phase phase)
{
	for (uint32_t slot = 1; slot <= SIM_SLOTS; slot++) {
		const struct client *c = h->session[slot];

		if (c && phase == GATES_REPORTS && c->rings->request_head != c->rings->request_tail)
			return true;
		for (unsigned n = 0; c && n < c->n_threads; n++)
			if (c->thread[n].gate == gate && gates_phase(&c->thread[n]) == phase)
				return true;
	}
	return false;
}

static void check_sleepers(struct sim *s, const struct host *h, const struct client *c)
{
	struct gate_view v = gates_view(h);

	for (const struct thread *t = c->thread; t < c->thread + c->n_threads; t++)
		CHECK(s,
		      gates_phase(t) != GATES_SLEEPS || v.records[t->place.record].bell == t->place.value ||
			      is_due(h, t->gate, GATES_WAKES),
		      "host %u goes to sleep, and nothing wakes program %u, whose wait at gate %u has ended", h->id,
		      c->id, t->gate);
}

void waits_check_asleep(struct sim *s, const struct host *h)
{
	struct state_view view = state_view_of(h);
	const struct agent_state_header *p = view.header;

	/* A renewed lease and an applied command wake the agent. An overwritten gate voids the guarantee. */
	if (!leases_may_grant(s, h) || p->next_number - p->first_number == COMMANDS_MAX || !sim_trusted(s) ||
	    h->scribbled)
		return;
	for (uint32_t gate = 1; gate <= p->locks_high; gate++) {
		struct scene x = scene_of(s, h, &view, gate);
		const char *why = stall(&x);

		CHECK(s, !why || is_due(h, gate, GATES_REPORTS), "host %u goes to sleep and stalls gate %u: %s", h->id,
		      gate, why);
	}
	for (uint32_t slot = 1; slot <= SIM_SLOTS; slot++) {
		const struct client *c = h->session[slot];

		if (c && c->state == CLIENT_OPEN && !c->nonsense && !c->closing)
			check_sleepers(s, h, c);
	}
}
