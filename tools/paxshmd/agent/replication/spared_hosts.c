/* SPDX-License-Identifier: Apache-2.0 */
/*
 * spared_hosts: in a pool or a job, a silent host keeps its locks after its lease until it is in somebody's way. It may
 * only be suspended, and its programs would be killed for the loss. No scheduler suspends the agents of a site.
 *
 * The leader searches the tables once, when a lease ends. After that it looks only at the row of each command. A spared
 * host has no lease, so the leader may declare it down at any time.
 */
#include "lib/convention/starter_name.h"
#include "lib/job/cluster_kind.h"
#include "shm/state/apply.h"
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

bool host_is_spared(const struct agent *a, uint16_t host)
{
	const struct host_lease *l = &a->leases.hosts[host];

	return l->is_spared && a->now_ns >= l->ends_ns && l->incarnation == host_table_alive(a->tables, host);
}

static bool lives_on(const struct agent *a, uint16_t host, uint64_t incarnation)
{
	return host_table_alive(a->tables, host) == incarnation && a->leases.hosts[host].condemned != incarnation;
}

static void end_if_spared(struct agent *a, uint16_t host, uint64_t incarnation)
{
	if (host_is_spared(a, host) && lives_on(a, host, incarnation))
		leases_declare_down(a, host);
}

static void end_all(struct agent *a)
{
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		end_if_spared(a, host, a->leases.hosts[host].incarnation);
}

/* Ends the spared hosts that hold the row's lock or wait for it, ahead of another host. A try counts as the last
 * waiter, and so do the readers that may queue within their hosts behind a writer. Everybody wants a user's name,
 * because lookups must not find a dead service. */
static void clear_way(struct agent *a, const struct tables *t, uint32_t row, bool is_tried)
{
	struct lock_value v = row ? table_value(t, row) : (struct lock_value){ 0 };
	const struct table_wait *last = NULL;
	uint8_t key[KEY_MAX];

	if (!v.delegation || !tables_row(t, row)->key_len)
		return;
	bool is_wanted = is_tried || (t != a->tables && !starter_name_is_of_host(key, table_key(t, row, key)));

	for (uint32_t at = tables_row(t, row)->queue_head; at; at = tables_wait(t, at)->next) {
		if (!lives_on(a, tables_wait(t, at)->host, tables_wait(t, at)->incarnation))
			continue;
		if (last)
			end_if_spared(a, last->host, last->incarnation);
		is_wanted |= last != NULL;
		last = tables_wait(t, at);
	}
	if (last && (is_tried || (v.holders && !lock_value_limit(&v))))
		end_if_spared(a, last->host, last->incarnation);
	if (is_wanted || last)
		end_if_spared(a, v.host, v.incarnation);
	for (uint32_t at = v.holder; at; at = tables_wait(t, at)->next)
		if (is_wanted || (last && last->host != tables_wait(t, at)->host))
			end_if_spared(a, tables_wait(t, at)->host, tables_wait(t, at)->incarnation);
}

static void find_holders(const struct tables *t, bool holds[HOSTS_MAX])
{
	for (uint32_t row = 1; row <= t->agreed.rows_high; row++) {
		struct lock_value v = tables_row(t, row)->key_len ? table_value(t, row) : (struct lock_value){ 0 };

		holds[v.host] = true;
		for (uint32_t at = v.holder; at; at = tables_wait(t, at)->next)
			holds[tables_wait(t, at)->host] = true;
	}
}

bool agent_keeps_starter(const struct agent *a, const char *host_name)
{
	const struct tables *t = &a->names->table;
	char key[STARTER_NAME_BYTES];
	bool holds[HOSTS_MAX] = { 0 };
	uint32_t row = table_find(t, key, (uint32_t)strlen(starter_name(a->config.uid, host_name, key)));

	if (!row || !table_value(t, row).host)
		return false;
	find_holders(a->tables, holds);
	return holds[table_value(t, row).host];
}

void spared_hosts_decide(struct agent *a, const bool has_expired[HOSTS_MAX])
{
	const struct tables *names = &a->names->table;
	bool holds[HOSTS_MAX] = { 0 };

	if (a->config.has_journal || cluster_kind(a->config.cluster) == CLUSTER_OF_JOB)
		find_holders(a->tables, holds);
	for (uint16_t host = 1; host < HOSTS_MAX; host++) {
		if (!has_expired[host])
			continue;
		a->leases.hosts[host].is_spared = holds[host];
		a->leases.spares_any |= holds[host];
		if (!holds[host])
			leases_declare_down(a, host);
	}
	for (uint32_t row = 1; a->leases.spares_any && row <= a->tables->agreed.rows_high; row++)
		clear_way(a, a->tables, row, false);
	for (uint32_t row = 1; a->leases.spares_any && row <= names->agreed.rows_high; row++)
		clear_way(a, names, row, false);
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		if (has_expired[host] && lives_on(a, host, a->leases.hosts[host].incarnation))
			agent_log(a, LOG_WARNING,
				  "event=host-silent host=%u text=\"its lease has ended; it keeps its locks until "
				  "another host asks for one\"",
				  host);
}

void spared_hosts_look(struct agent *a)
{
	unsigned registered = 0;

	a->leases.spares_any = false;
	for (uint16_t host = 1; host < HOSTS_MAX; host++) {
		registered += host_table_alive(a->tables, host) != 0;
		a->leases.spares_any |= host_is_spared(a, host);
	}
	if (a->config.has_journal && registered >= POOL_CROWDED_ID)
		end_all(a);
}

void spared_hosts_command_accepted(struct agent *a, const struct command *c)
{
	const struct tables *t = c->names ? &a->names->table : a->tables;
	bool is_try = a->leases.spares_any && c->kind == COMMAND_ACQUIRE && c->flags & COMMAND_TRY;
	uint32_t row = is_try ? table_find(t, c->key, c->key_len) : 0;
	struct lock_value v = row ? table_value(t, row) : (struct lock_value){ 0 };

	a->leases.hosts[c->host].is_spared = false; /* it has resumed, and its RENEW may come second */
	if (v.waiting || (row && !lock_value_fits(&v, command_access(c))))
		clear_way(a, t, row, true);
}

void spared_hosts_command_applied(struct agent *a, const struct command *c, const struct effects *e)
{
	const struct tables *t = c->names ? &a->names->table : a->tables;

	if (!a->leases.spares_any || !a->commands.leading)
		return;
	if (c->kind == COMMAND_HOST_UP && c->host_up.nonce != tables_host(t, c->host)->nonce)
		end_if_spared(a, c->host, c->host_up.expected); /* a new agent state needs this id */
	/* A request for a name is refused at once, so that table must not fill up. */
	if (effects_lack_room(e) || (c->names && t->agreed.rows_used >= t->n_rows - t->n_rows / 8))
		end_all(a);
	clear_way(a, t, e->row, c->kind == COMMAND_ACQUIRE && e->outcome == LOCK_BUSY);
	for (unsigned i = 0; i < e->n_grants; i++)
		clear_way(a, t, e->grants[i], false);
}
