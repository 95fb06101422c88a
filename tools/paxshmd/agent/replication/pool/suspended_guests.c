/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

#define ROUNDS_A_RENEWAL 4u /* of probes, but there is at least one round a second */
#define ROUNDS_MISSED 3u    /* after so many rounds without an answer, waiters are no longer told of a suspension */
#define REVOKE_BYTES_MAX (28u + KEY_MAX)

static_assert(sizeof(struct guest_record) == 160, "journals store this structure");

/* ---- the records ---- */

/* Only one socket can listen at an address, so an earlier guest with this witness has ended. The new guest's answers
 * could happen to fit the earlier one's nonce, and under --ports it is likely to get the same port. But containers on
 * two nodes may have the same private address, so the rest of the record stays: its guest may have to apply a
 * REVOKE. */
static void register_witness(struct agent *a, const struct command *c)
{
	struct guest_record *all = a->suspended_guests.of;

	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		if (host != c->host && memcmp(&all[host].witness, &c->witness, sizeof(c->witness)) == 0)
			all[host].witness = (struct witness_address){};
	all[c->host].incarnation = c->incarnation;
	all[c->host].host = c->host;
	all[c->host].witness = c->witness;
	all[c->host].label = c->label;
}

void suspended_guests_note(struct agent *a, const struct command *c, const struct effects *e, uint64_t slot)
{
	if (!a->config.has_journal || e->applied != APPLIED_DONE)
		return;
	struct guest_record *g = &a->suspended_guests.of[c->host];

	if (c->kind == COMMAND_WITNESS && g->incarnation != c->incarnation)
		register_witness(a, c);
	if (c->kind == COMMAND_REVOKE)
		g->revoked_slot = slot;
	if (c->number) {
		g->known_lock = a->tables->agreed.delegations;
		g->known_name = a->names->table.agreed.delegations;
	}
}

const struct guest_record *suspended_guest_record(const struct agent *a, uint16_t host)
{
	if (!a->config.has_journal)
		return NULL;
	const struct guest_record *g = &a->suspended_guests.of[host];

	return g->incarnation && g->incarnation == host_table_alive(a->tables, host) ? g : NULL;
}

const struct guest_label *agent_guest_label(const struct agent *a, uint16_t host)
{
	const struct guest_record *g = suspended_guest_record(a, host);

	return g ? &g->label : NULL;
}

bool suspended_guest_restore(struct agent *a, const struct guest_record *record)
{
	if (record->host >= HOSTS_MAX || (record->witness.port && !witness_address_valid(&record->witness)))
		return false;
	if (!guest_label_valid(&record->label))
		return false;
	a->suspended_guests.of[record->host] = *record;
	return true;
}

bool suspended_guest_may_renew(const struct agent *a, uint16_t host, uint64_t its_applied_slot)
{
	const struct guest_record *g = suspended_guest_record(a, host);

	return !g || its_applied_slot >= g->revoked_slot;
}

/* ---- probes ---- */

uint64_t agent_probe_interval_ns(const struct agent *a)
{
	if (!a->config.has_journal || !a->commands.leading)
		return NEVER;
	return MIN(renewal_ns(a) / ROUNDS_A_RENEWAL, NS_PER_S);
}

/* Returns whether the guest has a witness, and this voter is counting its lease. */
static bool is_timed(const struct agent *a, uint16_t host)
{
	const struct guest_record *g = suspended_guest_record(a, host);
	const struct host_lease *l = &a->leases.hosts[host];

	return g && a->commands.leading && l->incarnation == g->incarnation && l->condemned != g->incarnation;
}

/* A spared guest is not probed: it has not answered for a whole lease, and may stay in the tables for months. */
const struct witness_address *agent_witness_to_probe(struct agent *a, uint16_t host, struct witness_probe *ret_probe)
{
	struct host_lease *l = &a->leases.hosts[host];

	if (!is_timed(a, host) || l->is_spared || !a->suspended_guests.of[host].witness.port)
		return NULL;
	bool has_missed_renewal = leases_silence_ns(a, l) >= renewal_ns(a) + renewal_ns(a) / ROUNDS_A_RENEWAL;

	if (!has_missed_renewal && !l->witnessed_ns)
		return NULL;
	if (!l->probed_ns)
		l->probed_ns = a->now_ns;
	*ret_probe = (struct witness_probe){ .incarnation = l->incarnation,
					     .nonce = tables_host(a->tables, host)->nonce,
					     .begun_ns = a->now_ns };
	return &a->suspended_guests.of[host].witness;
}

/* ---- answers ---- */

/* An answer gives the guest no lease, so it can only delay a HOST_DOWN. */
static void count_from_answer(struct agent *a, uint16_t host)
{
	struct host_lease *l = &a->leases.hosts[host];

	l->ends_ns = MAX(l->ends_ns, l->witnessed_ns + leases_length_ns(a, l));
	if (l->contact != CONTACT_RENEWAL)
		return;
	l->contact = CONTACT_WITNESS;
	agent_log(a, LOG_NOTICE, "event=guest.suspended host=%u text=\"this job is inside a lock, and keeps it\"",
		  host);
}

/* An earlier answer leaves the lease running, because that count is the only proof that the guest has stopped granting
 * locks, and the journal's notes carry it from one voter to the next. */
void suspended_guest_answers(struct agent *a, uint16_t host, const struct witness_probe *probe,
			     enum witness_state state)
{
	struct host_lease *l = &a->leases.hosts[host];

	if (state == WITNESS_OUTSIDE || !is_timed(a, host) || l->incarnation != probe->incarnation)
		return;
	l->witnessed_ns = a->now_ns;
	if (leases_silence_ns(a, l) < a->config.host_lease_ns / 2 + (a->now_ns - probe->begun_ns))
		return;
	if (state == WITNESS_INSIDE)
		l->is_revocable = a->suspended_guests.may_revoke = true;
	count_from_answer(a, host);
}

void suspended_guest_extend(struct agent *a, uint16_t host)
{
	const struct host_lease *l = &a->leases.hosts[host];

	if (l->witnessed_ns && leases_silence_ns(a, l) >= COLLECT_RENEWALS * renewal_ns(a))
		count_from_answer(a, host);
}

bool suspended_guest_is_there(const struct agent *a, uint16_t host)
{
	const struct host_lease *l = &a->leases.hosts[host];

	return is_timed(a, host) && l->witnessed_ns &&
	       a->now_ns - l->witnessed_ns < ROUNDS_MISSED * agent_probe_interval_ns(a);
}

bool suspended_guest_is_unprobed(const struct agent *a, uint16_t host)
{
	const struct host_lease *l = &a->leases.hosts[host];

	return is_timed(a, host) && (!l->probed_ns || a->now_ns - l->probed_ns < agent_probe_interval_ns(a));
}

/* ---- revoking ---- */

/* Proposes a REVOKE of this wait or grant if its guest cannot have used it. Returns whether it has done so. */
static bool revoke_if_unused(struct agent *a, const struct tables *t, uint32_t row, const struct table_wait *w)
{
	struct guest_record *g = &a->suspended_guests.of[w->host];
	bool is_name = t != a->tables;
	uint64_t known = is_name ? g->known_name : g->known_lock;

	if (!a->leases.hosts[w->host].is_revocable || !is_timed(a, w->host) || w->incarnation != g->incarnation)
		return false;
	if (w->delegation && w->delegation <= known)
		return false;
	struct command c = { .kind = COMMAND_REVOKE,
			     .host = w->host,
			     .names = is_name,
			     .incarnation = w->incarnation,
			     .release = { .delegation = w->delegation } };

	c.key_len = (uint8_t)table_key(t, row, c.key);
	proposals_add_own(a, &c);
	g->revoked_slot = a->paxos.next_slot;
	return true;
}

/* Revokes a wait before a grant, because the end of a grant could pass the lock to the next suspended waiter. Returns
 * whether it has proposed a REVOKE, of which a row gets at most one in each slot. */
static bool revoke_in_row(struct agent *a, const struct tables *t, uint32_t row)
{
	if (!tables_row(t, row)->key_len)
		return false;
	struct lock_value v = table_value(t, row);
	struct table_wait owner = { .host = v.host, .incarnation = v.incarnation, .delegation = v.delegation };

	for (uint32_t at = v.waiting ? tables_row(t, row)->queue_head : 0; at; at = tables_wait(t, at)->next)
		if (revoke_if_unused(a, t, row, tables_wait(t, at)))
			return true;
	for (uint32_t at = v.holder; at; at = tables_wait(t, at)->next)
		if (revoke_if_unused(a, t, row, tables_wait(t, at)))
			return true;
	return v.host && revoke_if_unused(a, t, row, &owner);
}

static uint32_t revoke_in_table(struct agent *a, const struct tables *t, uint32_t most)
{
	uint32_t n = 0;

	for (uint32_t row = 1; row <= t->agreed.rows_high && n < most; row++)
		n += revoke_in_row(a, t, row);
	return n;
}

bool suspended_guests_revoke(struct agent *a)
{
	if (!a->suspended_guests.may_revoke || !proposals_may_decide(a))
		return false;
	uint32_t most = MIN(a->config.limits.value_max, BODY_BYTES) / REVOKE_BYTES_MAX;
	uint32_t n = revoke_in_table(a, a->tables, most);

	n += revoke_in_table(a, &a->names->table, most - n);
	if (n)
		return true;
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		a->leases.hosts[host].is_revocable = false;
	a->suspended_guests.may_revoke = false;
	return false;
}
