/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Simulated programs that acquire names, publish their state, watch names and stop them, with these checks: a name has
 * at most one holder, its token rises with each start, published data belongs to a delegation, no watcher misses a
 * change, and stopping a name refuses its waiters, even on a host that catches up by a snapshot.
 */
#include "tests/sim/sim.h"

#include <errno.h>

#include "shm/table/table_names.h"

static struct names *names_at(const struct host *h)
{
	return tables_names(h->memory.tables);
}

static uint32_t key_of(const struct thread *t, char ret[8])
{
	return (uint32_t)snprintf(ret, 8, "name-%u", t->naming.name);
}

/* Reads the name's version as a program on this host would. Returns false if the table is unreadable at the moment. */
static bool version_at(const struct host *h, const struct thread *t, uint64_t *ret)
{
	struct name_seen seen;
	char key[8];
	uint32_t len = key_of(t, key);
	int rc = h->memory.tables->ready ? name_table_read(names_at(h), key, len, &seen, false) : -EAGAIN;

	*ret = rc > 0 ? name_version(&seen.value, &seen.row) : 0;
	return rc >= 0;
}

void names_begin(struct sim *s, struct client *c, struct thread *t)
{
	uint64_t what = sim_pick(s, 0, 19), timeout_ns = sim_about(s, 4 * s->plan.hold_ns + 20 * MS);

	t->naming = (struct naming){ .name = (uint8_t)sim_pick(s, 0, SIM_NAMES - 1),
				     .step = what < 5   ? NAMING_WATCHES
					     : what < 8 ? NAMING_STOPS
							: NAMING_WAITS };
	t->naming.registers = t->naming.step == NAMING_WAITS && sim_chance(s, 1, 2);
	t->naming.pid = (c->id + 1) * 64 + (uint32_t)(t - c->thread);
	t->flags = t->naming.step == NAMING_WAITS && sim_chance(s, s->plan.p_try, 1000) ? REQUEST_TRY : 0;
	if (t->naming.step == NAMING_WAITS && sim_chance(s, 1, 2)) /* wait longer, as a standby does */
		timeout_ns += s->plan.host_lease_ns;
	t->deadline_ns = t->naming.step == NAMING_STOPS ? NEVER : s->now_ns + MIN(timeout_ns, 10 * SECOND);
	if (t->naming.step == NAMING_WATCHES && !version_at(&s->host[c->host], t, &t->naming.saw))
		t->naming.saw = 0;
	client_asks_name(s, c, t);
}

/* Builds the request for the thread's next operation on its name. *ret_report gets the state to publish, if any. */
struct ring_request names_request(struct sim *s, const struct thread *t, struct name_report *ret_report)
{
	static const uint32_t ops[] = { REQUEST_ACQUIRE, REQUEST_REPORT, REQUEST_RELEASE, REQUEST_WATCH, REQUEST_STOP };
	struct ring_request r = { .op = ops[t->naming.step], .call = t->call };

	r.key_len = (uint8_t)key_of(t, (char *)r.key);
	if (t->naming.step == NAMING_WAITS)
		r.flags = t->flags | REQUEST_NAME;
	if (t->naming.step == NAMING_WATCHES)
		r.version = t->naming.saw;
	if (t->naming.step == NAMING_LEAVES)
		r.claim = t->naming.claim;
	if (t->naming.step == NAMING_STOPS)
		r.options = sim_chance(s, 1, 2) ? STOP_NEXT : 0;
	if (t->naming.step == NAMING_REPORTS || (t->naming.step == NAMING_WAITS && t->naming.registers)) {
		bool is_ready = t->naming.step == NAMING_WAITS ? t->naming.name : t->naming.reports % 2;

		*ret_report =
			(struct name_report){ .state = is_ready ? NAME_READY : NAME_STARTING, .pid = t->naming.pid };
		ret_report->address_len = ret_report->state == NAME_READY ? (uint16_t)sim_pick(s, 0, 100) : 0;
		memset(ret_report->address, 'a', ret_report->address_len);
		r.more = ring_slots(offsetof(struct name_report, address) + ret_report->address_len);
	}
	return r;
}

static struct named *named(struct sim *s, const struct thread *t)
{
	return &s->names.named[t->naming.name];
}

static void no_owner(struct sim *s, const struct client *c, const struct thread *t)
{
	if (named(s, t)->owner == c && named(s, t)->thread == t)
		named(s, t)->owner = NULL;
}

void names_pushed(struct sim *s, struct client *c, struct thread *t)
{
	if (t->naming.step == NAMING_LEAVES)
		no_owner(s, c, t);
	if (t->naming.step == NAMING_STOPS)
		fault_stop_asked(s, &s->names.at[t->naming.name]);
}

void names_answered(struct sim *s, struct client *c, struct thread *t)
{
	bool has = t->naming.step <= NAMING_REPORTS && t->answer.result == 0;

	t->naming.reports += has && t->naming.step == NAMING_REPORTS;
	if (!has && (t->naming.step != NAMING_REPORTS || t->answer.result == -ESTALE)) {
		client_rest(s, c, t);
		return;
	}
	t->naming.step = has && t->naming.reports < 4 && !sim_healing(s) && !sim_chance(s, 1, 4) ? NAMING_REPORTS
												 : NAMING_LEAVES;
	client_later(s, c, t, MIN(sim_about(s, s->plan.hold_ns), SECOND));
}

/* ---- checks ---- */

/* Checks that the process published under a new holder's token, if there is one, is that holder. */
static void check_published(struct sim *s, const struct host *h, const struct client *c, const struct thread *t,
			    uint64_t token)
{
	struct name_seen seen;
	char key[8];
	uint32_t len = key_of(t, key);

	if (!h->memory.tables->ready || name_table_read(names_at(h), key, len, &seen, false) <= 0 ||
	    seen.row.token != token)
		return;
	CHECK(s, t->naming.registers && seen.row.pid == t->naming.pid,
	      "program %u has got name-%u, and program %u is published", c->id, t->naming.name, seen.row.pid / 64 - 1);
	sim_mark(s, MARK_NAME_REGISTERED);
}

static void owned(struct sim *s, struct client *c, struct thread *t, const struct ring_completion *answer)
{
	struct named *n = named(s, t);

	CHECK(s, !n->owner || n->owner->nonsense || !sim_trusted(s) || program_check(s, n->owner, n->incarnation),
	      "programs %u and %u are both behind name-%u", n->owner->id, c->id, t->naming.name);
	n->owner = c;
	n->thread = t;
	n->incarnation = answer->incarnation;
	t->naming.claim = answer->claim;
	sim_mark(s, MARK_NAME_OWNED);
}

/* ---- requests to stop a name's program ---- */

/* Whether stopping name `n` affects `l`: its ACQUIRE is in the log, or its host has used the stopped delegation. */
static bool is_met(const struct sim *s, const struct agreed_name *n, const struct host *h, const struct host_lock *l)
{
	uint64_t incarnation = state_view_of(h).header->incarnation;

	if (!incarnation || reference_alive(s, h->id) != incarnation)
		return false;
	if (n->host == h->id && n->incarnation == incarnation)
		return l->releasing || (l->state == HOST_LOCK_DELEGATED && l->shared_tokens);
	for (unsigned i = 0; i < n->n_queue; i++)
		if (n->queue[i].host == h->id && n->queue[i].incarnation == incarnation)
			return l->state == HOST_LOCK_ACQUIRING && l->number <= s->reference.host[h->id].last_number;
	return false;
}

/* Returns the host lock at which the thread waits; NULL if the agent has not read the request, or has answered it. */
static const struct host_lock *waits_at(const struct host *h, const struct client *c, const struct thread *t)
{
	struct state_view view = state_view_of(h);
	const struct request *r = &view.claims[view.sessions[c->slot].call_request[t->call]];

	return r != view.claims && r->state == REQUEST_WAITING ? &view.locks[r->lock] : NULL;
}

/* Whether the agent state has no open transaction. A killed agent may leave one, which its successor rolls back. */
static bool is_committed(const struct host *h)
{
	const struct agent_state_header *p = h->memory.private;

	return p->segment.magic && !((const struct undo_log *)((const char *)p + p->undo_at))->used;
}

void names_stopped(struct sim *s, const struct agreed_name *n)
{
	for (struct client *c = s->client; c < s->client + SIM_CLIENTS; c++) {
		const struct host *h = &s->host[c->host];

		if (c->state != CLIENT_OPEN || c->nonsense || !is_committed(h) ||
		    h->memory.tables->agreed.applied >= s->reference.applied)
			continue;
		for (struct thread *t = c->thread; t < c->thread + c->n_threads; t++) {
			bool waits = t->state == THREAD_NAME && t->naming.step == NAMING_WAITS && t->pushed &&
				     &s->names.at[t->naming.name] == n;
			const struct host_lock *l = waits ? waits_at(h, c, t) : NULL;

			if (!l || !is_met(s, n, h, l))
				continue;
			t->naming.stopped_in = reference_alive(s, h->id);
			t->naming.installed = h->agent ? h->snapshots.installed : 0;
		}
	}
}

static void check_stopped(struct sim *s, const struct host *h, const struct client *c, struct thread *t,
			  const struct ring_completion *answer)
{
	CHECK(s, answer->result || answer->incarnation != t->naming.stopped_in,
	      "program %u of host %u waited for name-%u when that was stopped, and gets it", c->id, h->id,
	      t->naming.name);
	if (answer->result == -ESHUTDOWN && h->snapshots.installed != t->naming.installed)
		sim_mark(s, MARK_STOP_IN_SNAPSHOT);
	t->naming.stopped_in = 0;
}

/* ---- answers ---- */

void names_told(struct sim *s, const struct host *h, struct client *c, struct thread *t,
		const struct ring_completion *answer)
{
	bool starts =
		t->naming.step == NAMING_WAITS || (t->naming.step == NAMING_REPORTS && t->naming.reports % 2 == 0);
	uint64_t now;

	if (t->naming.stopped_in)
		check_stopped(s, h, c, t, answer);
	if (answer->result || c->closing) /* skip errors, and closing programs: those have released all names */
		return;
	if (t->naming.step == NAMING_WATCHES && version_at(h, t, &now))
		CHECK(s, now != t->naming.saw || !now, "program %u is told of a change of name-%u, and there is none",
		      c->id, t->naming.name);
	if (t->naming.step > NAMING_REPORTS)
		return;
	if (t->naming.step == NAMING_REPORTS && named(s, t)->owner != c)
		return; /* ignore a late answer: the program has lost the name meanwhile */
	CHECK(s, answer->token >= named(s, t)->token + starts, "name-%u: token %llu follows %llu", t->naming.name,
	      (unsigned long long)answer->token, (unsigned long long)named(s, t)->token);
	named(s, t)->token = answer->token;
	if (t->naming.step == NAMING_WAITS) {
		leases_check_grant(s, h);
		check_published(s, h, c, t, answer->token);
		owned(s, c, t, answer);
	} else {
		CHECK(s, answer->token <= named(s, t)->agreed_token,
		      "program %u is told that token %llu of name-%u is published, and it never was", c->id,
		      (unsigned long long)answer->token, t->naming.name);
		sim_mark(s, MARK_NAME_PUBLISHED);
	}
}

void names_ended(struct sim *s, const struct client *c)
{
	for (struct named *n = s->names.named; n < s->names.named + SIM_NAMES; n++)
		if (n->owner == c)
			n->owner = NULL;
}

void names_check(struct sim *s, const struct host *h)
{
	const struct names *n = names_at(h);

	for (uint32_t row = 1; h->memory.tables->ready && row <= n->table.agreed.rows_high; row++) {
		const struct name_row *p = names_published(n, row);
		struct lock_value v =
			tables_row(&n->table, row)->key_len ? table_value(&n->table, row) : (struct lock_value){ 0 };

		if (v.delegation && p->delegation == v.delegation)
			CHECK(s, p->token >= v.base && p->token < v.base + LOCK_RANGE,
			      "host %u: a token that its delegation may not give is published", h->id);
		else
			CHECK(s, !p->pid && !p->address, "host %u: a program is published that has no name", h->id);
	}
}

/* Whether the program's next request publishes or stops a name, and must wait as the command queue is full. */
bool names_wait_for_room(const struct host *h, const struct client *c)
{
	const struct agent_state_header *p = h->memory.private;
	uint32_t op = c->rings->requests[c->rings->request_head % RING_REQUESTS].op;

	if (c->rings->request_head == c->rings->request_tail)
		return false;
	return (op == REQUEST_REPORT || op == REQUEST_STOP) && p->incarnation &&
	       p->next_number - p->first_number == COMMANDS_MAX;
}

void names_check_asleep(struct sim *s, const struct host *h)
{
	uint64_t now;

	for (struct client *c = s->client; c < s->client + SIM_CLIENTS; c++)
		for (struct thread *t = c->thread;
		     c->host == h->id && c->state == CLIENT_OPEN && !c->closing && !c->nonsense &&
		     !names_wait_for_room(h, c) && t < c->thread + c->n_threads;
		     t++)
			if (t->state == THREAD_NAME && t->naming.step == NAMING_WATCHES && t->pushed && !t->told &&
			    !t->unannounced && version_at(h, t, &now))
				CHECK(s, now == t->naming.saw, "host %u: program %u sleeps through a change of name-%u",
				      h->id, c->id, t->naming.name);
}
