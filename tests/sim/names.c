/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Programs that have names, publish what they do, wait for others' names to change, and stop them; and what must hold:
 * one program at most is behind a name, its tokens rise with each start, what is published belongs to a delegation, and
 * nobody sleeps through a change.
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

/* By what programs of that host see. False: nothing just now. */
static bool version_at(const struct host *h, const struct thread *t, uint64_t *ret)
{
	struct name_seen seen;
	char key[8];
	uint32_t len = key_of(t, key);
	int rc = h->memory.tables->ready ? name_table_read(names_at(h), key, len, &seen, false) : -EAGAIN;

	*ret = rc > 0 ? name_version(&seen.value, &seen.row) : 0;
	return rc >= 0;
}

/* ---- programs ---- */

void names_begin(struct sim *s, struct client *c, struct thread *t)
{
	uint64_t what = sim_pick(s, 0, 19), timeout_ns = sim_about(s, 4 * s->plan.hold_ns + 20 * MS);

	t->naming = (struct naming){ .name = (uint8_t)sim_pick(s, 0, SIM_NAMES - 1),
				     .step = what < 5    ? NAMING_WATCHES
					     : what == 5 ? NAMING_STOPS
							 : NAMING_WAITS };
	t->naming.registers = t->naming.step == NAMING_WAITS && sim_chance(s, 1, 2);
	t->naming.pid = (c->id + 1) * 64 + (uint32_t)(t - c->thread);
	t->flags = t->naming.step == NAMING_WAITS && sim_chance(s, s->plan.p_try, 1000) ? REQUEST_TRY : 0;
	t->deadline_ns = t->naming.step == NAMING_STOPS ? NEVER : s->now_ns + MIN(timeout_ns, 10 * SECOND);
	if (t->naming.step == NAMING_WATCHES && !version_at(&s->host[c->host], t, &t->naming.saw))
		t->naming.saw = 0;
	client_asks_name(s, c, t);
}

/* Its request, with what belongs to it. */
struct ring_request names_request(struct sim *s, const struct thread *t, struct name_report *ret_report)
{
	static const uint32_t ops[] = { REQUEST_ACQUIRE, REQUEST_REPORT, REQUEST_RELEASE, REQUEST_WATCH, REQUEST_STOP };
	struct ring_request r = { .op = ops[t->naming.step], .call = t->call };

	r.key_len = (uint8_t)key_of(t, (char *)r.key);
	if (t->naming.step == NAMING_WAITS)
		r.flags = t->flags | REQUEST_NAME;
	if (t->naming.step == NAMING_WATCHES)
		r.claim = t->naming.saw;
	if (t->naming.step == NAMING_LEAVES)
		r.claim = t->naming.claim;
	if (t->naming.step == NAMING_STOPS)
		r.target = sim_chance(s, 1, 2) ? STOP_NEXT : 0;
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

/* ---- what must hold ---- */

/* Who has got a name finds himself behind it, or nobody. */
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

void names_told(struct sim *s, const struct host *h, struct client *c, struct thread *t,
		const struct ring_completion *answer)
{
	bool starts =
		t->naming.step == NAMING_WAITS || (t->naming.step == NAMING_REPORTS && t->naming.reports % 2 == 0);
	uint64_t now;

	if (answer->result || c->closing) /* it has given up all names, and does not look */
		return;
	if (t->naming.step == NAMING_WATCHES && version_at(h, t, &now))
		CHECK(s, now != t->naming.saw || !now, "program %u is told of a change of name-%u, and there is none",
		      c->id, t->naming.name);
	if (t->naming.step > NAMING_REPORTS)
		return;
	if (t->naming.step == NAMING_REPORTS && named(s, t)->owner != c)
		return; /* its host was cut off, and learns late that this was published before it lost the name */
	CHECK(s, answer->token >= named(s, t)->token + starts, "name-%u: token %llu follows %llu", t->naming.name,
	      (unsigned long long)answer->token, (unsigned long long)named(s, t)->token);
	named(s, t)->token = answer->token;
	if (t->naming.step == NAMING_WAITS) {
		leases_check_grant(s, h);
		check_published(s, h, c, t, answer->token);
		owned(s, c, t, answer);
	} else {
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

/* A report or a stop that no command has room for. */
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
