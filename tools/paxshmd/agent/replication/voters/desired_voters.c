/* SPDX-License-Identifier: Apache-2.0 */
/*
 * desired_voters: which hosts shall be voters, as the configuration of each host says. The current list changes only
 * when all configurations agree (voters.c). So a configuration that was not copied to every host stops the change, but
 * never the cluster.
 *
 * A host asks the others for their desired voters as soon as its own differ from the current list. A host's desired
 * voters change only with a new agent, and therefore with a new link. The leader hears from all hosts, and tells them
 * which host the change is waiting for.
 */
#include "lib/job/advice.h"
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

static_assert(ARRAY_LEN(((struct voters_view *)0)->next) == PAXOS_VOTERS_MAX && HOSTS_MAX <= 1u << VOTERS_WAIT_SHIFT,
	      "each list and host has room");

#define ASK_BEATS 8u   /* heartbeats between two queries, while a host has not answered */
#define TELL_BEATS 64u /* heartbeats between two announcements of the leader */

/* ---- lists ---- */

static struct desired_voters_list own_desired_voters(const struct agent *a)
{
	struct desired_voters_list l = { .n = a->config.n_voters };

	memcpy(l.voters, a->config.voters, l.n * sizeof(l.voters[0]));
	return l;
}

static bool same_list(const struct desired_voters_list *l, const uint16_t *voters, unsigned n)
{
	return l->n == n && !memcmp(l->voters, voters, n * sizeof(l->voters[0]));
}

static bool has(const uint16_t *voters, unsigned n, uint16_t host)
{
	for (unsigned i = 0; i < n; i++)
		if (voters[i] == host)
			return true;
	return false;
}

bool desired_voters_has_self(const struct agent *a)
{
	return has(a->config.voters, a->config.n_voters, a->config.self);
}

static bool is_change(const struct agent *a, const struct desired_voters_list *l)
{
	return l->n && !same_list(l, a->state.header->voters.voters, a->state.header->voters.n);
}

/* ---- messages ---- */

static void send_desired_voters(struct agent *a, uint16_t to, bool asks)
{
	struct writer w = agent_frame_begin(a, MSG_DESIRED_VOTERS);
	struct desired_voters_list own = own_desired_voters(a);
	bool tells = a->commands.leading && a->desired_voters.why != VOTERS_UNLIKE;

	put_u8(&w, asks);
	put_u8(&w, (uint8_t)(tells ? a->desired_voters.why : 0));
	put_u16(&w, tells ? a->desired_voters.waits_for : 0);
	put_u8(&w, (uint8_t)own.n);
	for (unsigned i = 0; i < own.n; i++)
		put_u16(&w, own.voters[i]);
	agent_frame_send(a, to, &w);
}

void receive_desired_voters(struct agent *a, uint16_t from, struct reader *r)
{
	bool asks = get_u8(r);
	uint8_t why = get_u8(r);
	uint16_t waits_for = get_u16(r);
	struct desired_voters_list theirs = { .n = get_u8(r) };

	for (unsigned i = 0; i < theirs.n && i < PAXOS_VOTERS_MAX; i++)
		theirs.voters[i] = get_u16(r);
	if (!reader_done(r) || !theirs.n || theirs.n > PAXOS_VOTERS_MAX || why > VOTERS_DIFFER ||
	    waits_for >= HOSTS_MAX || !why != !waits_for)
		return;
	a->desired_voters.of[from] = theirs;
	if (from == a->paxos.leader) {
		a->desired_voters.leader_why = why;
		a->desired_voters.leader_waits_for = waits_for;
	}
	if (asks)
		send_desired_voters(a, from, false);
}

void desired_voters_link_changed(struct agent *a, uint16_t host)
{
	a->desired_voters.of[host].n = 0;
	a->desired_voters.at_ns = 0;
}

/* ---- which host delays the change ---- */

/* Returns whether this host's configuration names that host. A removed host cannot load the new configuration, so its
 * agreement is not required. */
static bool is_listed(const struct agent *a, uint16_t host)
{
	return has(a->config.voters, a->config.n_voters, host) ||
	       atom_load_relaxed(&tables_host(a->tables, host)->role);
}

/* Returns whether the configuration names only this host. The file may have been truncated after this host's entry, so
 * find_obstacle() then does not treat the unlisted hosts as removed. */
static bool lists_nobody_else(const struct agent *a)
{
	if (a->config.n_voters > 1)
		return false;
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		if (host != a->config.self && is_listed(a, host))
			return false;
	return true;
}

/* Returns how that host delays the change, if at all. An unconnected host delays it if it is a desired voter. The
 * leader, which should have a link to every host, also waits for all other registered hosts. */
static enum voters_wait look_at_host(const struct agent *a, const struct desired_voters_list *desired, uint16_t host)
{
	const struct desired_voters_list *theirs = &a->desired_voters.of[host];

	if (host == a->config.self)
		return VOTERS_AGREED;
	if (!a->linked[host])
		return has(desired->voters, desired->n, host) ||
				       (a->commands.leading && host_table_alive(a->tables, host) &&
					!host_is_spared(a, host))
			       ? VOTERS_AWAY
			       : VOTERS_AGREED;
	if (!theirs->n)
		return VOTERS_SILENT;
	return same_list(theirs, desired->voters, desired->n) ? VOTERS_AGREED : VOTERS_DIFFER;
}

/* Returns the most serious reason why the change waits, and stores its host; a reason that needs an administrator ranks
 * highest. Hosts that the configuration does not list are ignored. So a voter that is being removed may be absent, and
 * the guests of a pool, of which some are always starting, suspended or just lost, delay nothing. */
static enum voters_wait find_obstacle(const struct agent *a, const struct desired_voters_list *desired,
				      uint16_t *ret_host)
{
	enum voters_wait why = VOTERS_AGREED;

	for (uint16_t host = 1; host < HOSTS_MAX && why != VOTERS_DIFFER; host++) {
		enum voters_wait theirs = look_at_host(a, desired, host);

		if (theirs > why && (is_listed(a, host) || lists_nobody_else(a))) {
			why = theirs;
			*ret_host = host;
		}
	}
	return why;
}

bool desired_voters_agreed(const struct agent *a, uint16_t ret[PAXOS_VOTERS_MAX], unsigned *ret_n)
{
	struct desired_voters_list desired = own_desired_voters(a);
	uint16_t host;

	if (!is_change(a, &desired) || find_obstacle(a, &desired, &host))
		return false;
	memcpy(ret, desired.voters, desired.n * sizeof(ret[0]));
	*ret_n = desired.n;
	return true;
}

/* ---- a leader that was taken out of the configuration ---- */

/* Returns the current voters that `desired` keeps. The result is empty unless all of them are other hosts, are
 * connected, and desire that same list. */
static struct voter_list staying_voters(const struct agent *a, const struct desired_voters_list *desired)
{
	const struct voter_list *now = &a->state.header->voters;
	struct voter_list stay = { 0 };

	for (unsigned i = 0; i < now->n; i++) {
		uint16_t host = now->voters[i];

		if (!has(desired->voters, desired->n, host))
			continue;
		if (host == a->config.self || !a->linked[host] ||
		    !same_list(&a->desired_voters.of[host], desired->voters, desired->n))
			return (struct voter_list){ 0 };
		stay.voters[stay.n++] = host;
	}
	return stay;
}

/* Transfers leadership if the other voters want to remove this leader. It cannot load a configuration that does not
 * name it, so it would never make the change itself. At least two voters must agree, because a single one may have a
 * truncated file; then an administrator has to decide. */
static void give_way(struct agent *a)
{
	const struct voter_list *now = &a->state.header->voters;

	for (unsigned i = 0; i < now->n; i++) {
		struct voter_list stay = staying_voters(a, &a->desired_voters.of[now->voters[i]]);

		if (stay.n > 1)
			leader_transfer_to_one_of(a, &stay);
	}
}

static bool leader_is_unlisted(const struct agent *a)
{
	return a->paxos.leader && a->paxos.leader != a->config.self && !is_listed(a, a->paxos.leader);
}

/* ---- what programs see ---- */

static void log_obstacle(struct agent *a)
{
	static const char *const texts[] = {
		[VOTERS_BEHIND] =
			"that host has not received the lock tables yet, or cannot write to its state directory",
		[VOTERS_AWAY] = "that host is not connected",
		[VOTERS_SILENT] = "that host has not reported which voters its configuration lists",
		[VOTERS_DIFFER] =
			"that host's configuration lists other voters: copy the file there, and reload paxshmd",
		[VOTERS_UNLIKE] = ADVICE_UNLIKE_VOTERS,
	};
	const char *text = texts[a->desired_voters.why];

	a->desired_voters.log_ns = NEVER;
	if (a->desired_voters.why == VOTERS_DIFFER && cluster_kind(a->config.cluster) == CLUSTER_OF_POOL)
		text = ADVICE_ROSTER_UNREAD;
	else if (a->desired_voters.why >= VOTERS_DIFFER && lists_nobody_else(a))
		text = "the configuration here names no other host: was it truncated? To reduce the cluster to one "
		       "voter, make the others observers first";
	else if (a->desired_voters.waits_for == a->paxos.leader && leader_is_unlisted(a))
		text = "it leads, and is not in the configuration here: let another voter lead (paxctl leader move)";
	if (a->desired_voters.waits_for)
		agent_log(a, LOG_WARNING,
			  "event=voters.next waits_for=%u text=\"the list of voters changes when all hosts agree: %s\"",
			  a->desired_voters.waits_for, text);
}

/* Publishes the pending change and its obstacle to programs. The obstacle is logged only if it lasts, because most
 * vanish within a moment while hosts are being reloaded. */
static void show(struct agent *a, const struct desired_voters_list *next, uint16_t host, enum voters_wait why)
{
	struct voters_view *v = &a->names->voters;
	struct desired_voters *w = &a->desired_voters;

	for (unsigned i = 0; i < ARRAY_LEN(v->next); i++)
		atom_store_relaxed(&v->next[i], i < next->n ? next->voters[i] : (uint16_t)0);
	atom_store_relaxed(&v->waits_for, (uint16_t)(host | why << VOTERS_WAIT_SHIFT));
	if (w->waits_for != host || w->why != why)
		w->log_ns = a->now_ns + TELL_BEATS * a->config.heartbeat_ns;
	w->waits_for = host;
	w->why = (uint8_t)why;
	if (a->now_ns >= w->log_ns)
		log_obstacle(a);
}

static void ask_silent(struct agent *a)
{
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		if (a->linked[host] && !a->desired_voters.of[host].n)
			send_desired_voters(a, host, true);
}

/* Returns whether `host` alone wants a change: all other voters that have reported their desired voters want the
 * current list. Then `host` most likely has an outdated configuration. */
static bool is_alone(const struct agent *a, uint16_t host)
{
	const struct voter_list *now = &a->state.header->voters;
	bool has_witness = false;

	for (unsigned i = 0; i < now->n; i++) {
		uint16_t other = now->voters[i];
		struct desired_voters_list list =
			other == a->config.self ? own_desired_voters(a) : a->desired_voters.of[other];

		if (other != host && is_change(a, &list))
			return false;
		has_witness |= other != host && list.n;
	}
	return has_witness && cluster_kind(a->config.cluster) == CLUSTER_OF_SITE;
}

static bool show_own(struct agent *a)
{
	struct desired_voters_list own = own_desired_voters(a);
	enum voters_wait why;
	uint16_t host = 0;

	if (!is_change(a, &own))
		return false;
	why = find_obstacle(a, &own, &host);
	if (why == VOTERS_DIFFER && is_alone(a, a->config.self)) {
		host = a->config.self;
		why = VOTERS_UNLIKE;
	} else if (!why && leader_is_unlisted(a)) {
		host = a->paxos.leader;
		why = VOTERS_DIFFER;
	} else if (!why) {
		host = a->commands.leading ? a->voters.waits_for : a->desired_voters.leader_waits_for;
		why = !host ? VOTERS_AGREED : a->commands.leading ? VOTERS_BEHIND : a->desired_voters.leader_why;
	}
	show(a, &own, host, why);
	return true;
}

/* Returns a host that desires a change, or 0. A follower checks only the leader. The leader checks all listed hosts; it
 * skips removed ones, because those keep their old list. */
static uint16_t find_change(const struct agent *a)
{
	uint16_t leader = a->paxos.leader;

	for (uint16_t host = leader == a->config.self ? 1 : leader; host && host < HOSTS_MAX; host++) {
		if (a->linked[host] && (host == leader || is_listed(a, host)) &&
		    is_change(a, &a->desired_voters.of[host]))
			return host;
		if (leader != a->config.self)
			break;
	}
	return 0;
}

/* Publishes a change that another host desires. This host's own configuration has the current list. */
static void show_others(struct agent *a)
{
	uint16_t host = find_change(a);
	const struct desired_voters_list *next = &a->desired_voters.of[host];

	if (!host)
		show(a, &(struct desired_voters_list){ 0 }, 0, VOTERS_AGREED);
	else if (is_alone(a, host))
		show(a, next, host, VOTERS_UNLIKE);
	else
		show(a, next, a->config.self, VOTERS_DIFFER);
}

void desired_voters_tick(struct agent *a)
{
	struct desired_voters *w = &a->desired_voters;

	if (a->now_ns < w->at_ns)
		return;
	w->at_ns = a->now_ns + ASK_BEATS * a->config.heartbeat_ns;
	if (!show_own(a)) {
		show_others(a);
		if (a->commands.leading)
			give_way(a);
		return;
	}
	ask_silent(a);
	if (a->commands.leading && a->now_ns >= w->tell_ns) {
		w->tell_ns = a->now_ns + TELL_BEATS * a->config.heartbeat_ns;
		send_desired_voters(a, PAXOS_TO_ALL, false);
	}
}
