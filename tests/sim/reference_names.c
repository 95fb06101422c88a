/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The reference model of names: an independent implementation of name_table.h, with each name's holder, waiters and
 * published data. It does not model a full table, because programs use few names. Each host that reaches the same index
 * is compared with it.
 */
#include "tests/sim/sim.h"

#include "shm/table/table_names.h"

#include <errno.h>

/* ---- holders and waiters ---- */

static void grant(struct sim *s, struct agreed_name *n, struct name_waiter to, bool died)
{
	n->host = to.host;
	n->incarnation = to.incarnation;
	n->delegation = ++s->names.delegations;
	n->died = died;
}

static void row_take(struct sim *s, struct agreed_name *n)
{
	struct sim_names *r = &s->names;

	*n = (struct agreed_name){ .row = r->n_free ? r->free[--r->n_free] : ++r->rows_high,
				   .base = r->token_floor + 1 };
}

static void row_drop(struct sim *s, struct agreed_name *n)
{
	s->names.token_floor = MAX(s->names.token_floor, n->base - 1);
	s->names.free[s->names.n_free++] = n->row;
	n->row = 0;
}

static void queue_cut(struct sim *s, struct agreed_name *n, unsigned i)
{
	s->names.waits--;
	n->n_queue--;
	memmove(&n->queue[i], &n->queue[i + 1], (n->n_queue - i) * sizeof(n->queue[0]));
}

static unsigned queue_find(const struct agreed_name *n, uint16_t host)
{
	unsigned i = 0;

	while (i < n->n_queue && n->queue[i].host != host)
		i++;
	return i;
}

static void acquire(struct sim *s, struct agreed_name *n, const struct command *c)
{
	struct name_waiter w = { c->host, c->incarnation };
	unsigned at = queue_find(n, c->host);

	if (!n->row)
		row_take(s, n);
	if (!n->delegation) {
		grant(s, n, w, n->died);
		return;
	}
	if ((n->host == w.host && n->incarnation == w.incarnation) || c->flags & COMMAND_TRY)
		return;
	if (at < n->n_queue && n->queue[at].incarnation == w.incarnation)
		return;
	if (at < n->n_queue)
		queue_cut(s, n, at);
	if (s->names.waits == s->plan.limits.capacity.rows)
		return;
	s->names.waits++;
	n->queue[n->n_queue++] = w;
}

/* Passes the name to the next live waiter. Of the published data, only the reason and count of failures remain. */
static void end_delegation(struct sim *s, struct agreed_name *n, uint64_t used, bool died)
{
	n->base += used;
	n->died = died || (n->died && !used);
	n->delegation = n->incarnation = n->host = 0;
	if (n->published.delegation)
		n->published = (struct name_row){ .reason = n->published.reason, .failures = n->published.failures };
	while (n->n_queue && !n->delegation) {
		struct name_waiter next = n->queue[0];

		queue_cut(s, n, 0);
		if (reference_alive(s, next.host) == next.incarnation)
			grant(s, n, next, n->died);
	}
	n->died_order = ++s->names.died_order;
	if (!n->delegation && !n->died)
		row_drop(s, n);
}

/* Applies the RELEASE of a name. A published token counts as used, even if the command reports fewer used tokens. */
static void release(struct sim *s, struct agreed_name *n, const struct command *c)
{
	uint64_t published = n->published.token ? n->published.token - n->base + 1 : 0;
	bool keeps_row = c->flags & COMMAND_DIED || n->published.reason == -ESHUTDOWN;

	if (n->delegation && n->delegation == c->release.delegation && n->host == c->host)
		end_delegation(s, n, MAX(c->release.used, published), keeps_row);
}

static void cancel(struct sim *s, struct agreed_name *n, uint16_t host)
{
	unsigned at = queue_find(n, host);

	if (n->delegation && at < n->n_queue)
		queue_cut(s, n, at);
}

/* Applies a SWEEP command, which frees a dead host's names. The simulator has so few that one command frees all. */
static void sweep(struct sim *s, const struct command *c)
{
	if (s->names.sweep[c->host] != c->row || !c->row)
		return;
	s->names.sweep[c->host] = 0;
	for (uint32_t row = 1; row <= s->names.rows_high; row++)
		for (struct agreed_name *n = s->names.at; n < s->names.at + SIM_NAMES; n++)
			if (n->row == row && n->delegation && n->host == c->host &&
			    n->incarnation != reference_alive(s, c->host))
				end_delegation(s, n, LOCK_RANGE, true);
}

static void expire_deaths(struct sim *s, uint32_t keep)
{
	for (;;) {
		struct agreed_name *oldest = NULL;
		uint32_t deaths = 0;

		for (struct agreed_name *n = s->names.at; n < s->names.at + SIM_NAMES; n++)
			if (n->row && !n->delegation && (!deaths++ || n->died_order < oldest->died_order))
				oldest = n;
		if (deaths <= keep)
			return;
		row_drop(s, oldest);
	}
}

static void expire_waiters(struct sim *s, uint32_t row)
{
	for (struct agreed_name *n = s->names.at; n < s->names.at + SIM_NAMES; n++)
		for (unsigned i = n->row == row ? n->n_queue : 0; i--;)
			if (reference_alive(s, n->queue[i].host) != n->queue[i].incarnation)
				queue_cut(s, n, i);
}

/* ---- published data ---- */

static bool stops(const struct agreed_name *n)
{
	return n->published.state == NAME_STOPPING || n->published.state == NAME_STOPPING_NEXT;
}

static void publish(struct agreed_name *n, const struct command *c, uint64_t delegation, uint64_t token)
{
	bool fits = token >= n->base && token - n->base < LOCK_RANGE && token >= n->published.token;

	if (!n->delegation || n->delegation != delegation || n->host != c->host || !fits || stops(n))
		return;
	n->published = c->report.row;
	n->published.delegation = delegation;
	n->published.token = token;
}

static void dismiss(struct sim *s, struct agreed_name *n)
{
	names_stopped(s, n);
	n->published.reason = -ESHUTDOWN;
	n->published.failures = 0;
	while (n->n_queue)
		queue_cut(s, n, 0);
}

static void stop(struct sim *s, struct agreed_name *n, const struct command *c)
{
	if (!n->delegation || (c->stop && c->stop != n->delegation))
		return;
	if (c->flags & COMMAND_DISMISS)
		dismiss(s, n);
	if (n->published.state == NAME_STOPPING)
		return;
	n->published.delegation = n->delegation;
	n->published.state = c->flags & COMMAND_NEXT ? NAME_STOPPING_NEXT : NAME_STOPPING;
}

/* ---- applying the commands of the log ---- */

static struct agreed_name *name_of(struct sim *s, const struct command *c)
{
	bool ours = c->key_len == sizeof("name-0") - 1 && memcmp(c->key, "name-", 5) == 0;

	return ours ? &s->names.at[c->key[5] - '0'] : NULL;
}

void reference_names_begin(struct sim *s, uint32_t era)
{
	struct sim_names *all = &s->names;

	all->token_floor = all->delegations = era_begin(era);
	all->waits = all->rows_high = all->n_free = 0;
	memset(all->sweep, 0, sizeof(all->sweep));
	memset(all->at, 0, sizeof(all->at));
}

void reference_names_host_ended(struct sim *s, uint16_t host)
{
	if (s->names.rows_high)
		s->names.sweep[host] = 1;
}

void reference_names_apply(struct sim *s, const struct command *c)
{
	struct agreed_name *n = c->key_len ? name_of(s, c) : NULL;

	if (c->kind == COMMAND_SWEEP)
		sweep(s, c);
	else if (c->kind == COMMAND_EXPIRE_DEATHS)
		expire_deaths(s, c->keep);
	else if (c->kind == COMMAND_EXPIRE_WAITERS)
		expire_waiters(s, c->row);
	else if (!n)
		s->names.others = true;
	else if (c->kind == COMMAND_ACQUIRE)
		acquire(s, n, c);
	else if (n->row && c->kind == COMMAND_RELEASE)
		release(s, n, c);
	else if (n->row && c->kind == COMMAND_CANCEL)
		cancel(s, n, c->host);
	else if (n->row && c->kind == COMMAND_REPORT)
		publish(n, c, c->report.row.delegation, c->report.row.token);
	else if (n->row && c->kind == COMMAND_STOP)
		stop(s, n, c);
	if (n && c->kind == COMMAND_ACQUIRE && c->flags & COMMAND_PUBLISH && n->incarnation == c->incarnation)
		publish(n, c, n->delegation, n->base);
	if (n) {
		struct named *named = &s->names.named[n - s->names.at];

		named->agreed_token = MAX(named->agreed_token, n->published.token);
	}
}

/* ---- comparing a host's name table with this model ---- */

#define SAME(what, a, b) \
	CHECK(s, (a) == (b), "host %u at slot %llu: %s of names is %llu and should be %llu", h->id, \
	      (unsigned long long)s->reference.applied, what, (unsigned long long)(a), (unsigned long long)(b))

static void compare_name(struct sim *s, const struct host *h, unsigned i)
{
	const struct names *all = tables_names(h->memory.tables);
	const struct agreed_name *n = &s->names.at[i];
	const char key[] = { 'n', 'a', 'm', 'e', '-', (char)('0' + i) };
	uint32_t row = table_find(&all->table, key, sizeof(key)), w;

	SAME("a row", row, n->row);
	if (!row)
		return;
	struct lock_value v = table_value(&all->table, row);
	struct name_row published = *names_published(all, row);

	SAME("a delegation", v.delegation, n->delegation);
	SAME("a delegation's host", v.host, n->host);
	SAME("a delegation's incarnation", v.incarnation, n->incarnation);
	SAME("a delegation's first token", v.base, n->base);
	SAME("a death", (v.flags & LOCK_DIED) != 0, n->died);
	SAME("the number of waiting hosts", v.waiting, n->n_queue);
	w = n->delegation ? tables_row(&all->table, row)->queue_head : 0;
	for (unsigned q = 0; q < n->n_queue; q++, w = tables_wait(&all->table, w)->next)
		SAME("a waiting host", tables_wait(&all->table, w)->host, n->queue[q].host);
	published.seq = published.address = 0; /* ignore the two fields that differ between hosts */
	CHECK(s, memcmp(&published, &n->published, sizeof(published)) == 0,
	      "host %u at slot %llu: of name-%u it is published: pid %u, token %llu, state %u; and should be: %u, "
	      "%llu, %u",
	      h->id, (unsigned long long)s->reference.applied, i, published.pid, (unsigned long long)published.token,
	      published.state, n->published.pid, (unsigned long long)n->published.token, n->published.state);
}

void reference_names_compare(struct sim *s, const struct host *h)
{
	const struct agreed *a = &tables_names(h->memory.tables)->table.agreed;

	if (s->names.others) /* skip the rest: the table has names that this model does not track */
		return;
	SAME("the token floor", a->token_floor, s->names.token_floor);
	SAME("the count of delegations", a->delegations, s->names.delegations);
	SAME("the waits in use", a->waits_used, s->names.waits);
	for (unsigned i = 0; i < SIM_NAMES; i++)
		compare_name(s, h, i);
}
