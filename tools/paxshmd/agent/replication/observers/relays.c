/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relays: which observers pass the log on to others, as the leader decides.
 *
 * The host ids are divided into relay groups. In a large cluster one observer of each group is its relay. The leader
 * feeds a host through the relay only while the relay says that it is linked to that host:
 *
 *     direct -- PASSED: linked --> through the relay
 *        ^-- PASSED: not linked; the relay is silent or gone; the host fetches what the relay should have brought --'
 *
 * So a relay that dies, stalls or cannot reach its group delays these hosts for a moment, and then the leader feeds
 * them itself. Commands, leases and heartbeats never pass a relay. Only the leader knows the relays, and the next
 * leader chooses its own.
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

#define DIRECT_BEATS 200u /* heartbeats for which the leader feeds a host itself after its relay has failed it */
#define DOUBLINGS_MAX 6u  /* how often the time that a relay gets to reach its group may double */

static struct relay_group *group_of(const struct agent *a, uint16_t host)
{
	return &a->relays.groups[(host - 1u) / a->config.relay_group];
}

struct host_range relays_group(const struct agent *a, uint16_t host)
{
	unsigned first = host - (host - 1u) % a->config.relay_group;

	return (struct host_range){ (uint16_t)first, (uint16_t)MIN(first + a->config.relay_group, HOSTS_MAX) };
}

uint16_t relays_of_group(const struct agent *a, uint16_t host)
{
	return group_of(a, host)->relay;
}

/* ---- hosts ---- */

bool relays_may_feed(const struct agent *a, uint16_t host)
{
	return a->feed.hosts[host].is_fed && feed_is_batched(a, host) && a->now_ns >= a->relays.hosts[host].direct_ns;
}

static void hand_to_relay(struct agent *a, uint16_t host)
{
	struct relay_group *g = group_of(a, host);

	a->relays.hosts[host].through = g->relay;
	a->relays.hosts[host].after = a->feed.hosts[host].told;
	pace_forget(a, host);
	g->n_hosts++;
	g->futile_ns = g->doublings = 0;
	if (!g->is_logged)
		agent_log(a, LOG_INFO, "event=relay.chosen host=%u", g->relay);
	g->is_logged = true;
}

/* Makes the leader feed this host directly again. The leader does not know what the relay has forwarded, so it sends
 * only the last slot. The host then sees its gap, and fetches the rest. */
static void take_back(struct agent *a, uint16_t host)
{
	uint64_t chosen = a->state.paxos->chosen;

	if (!a->relays.hosts[host].through)
		return;
	a->relays.hosts[host].through = 0;
	group_of(a, host)->n_hosts--;
	if (a->feed.leads && a->linked[host] && chosen)
		consensus_send_slots(a, host, chosen - 1, chosen);
}

/* Takes the host back from its relay if it fetches a slot that the relay should have delivered by now. Every host
 * should have the slots up to feed_announced(). */
void relays_fetched(struct agent *a, uint16_t host, uint64_t slot)
{
	struct relayed_host *h = &a->relays.hosts[host];

	if (!h->through || slot <= h->after || slot > feed_announced(a))
		return;
	h->direct_ns = a->now_ns + DIRECT_BEATS * a->config.heartbeat_ns;
	take_back(a, host);
}

/* ---- choosing ---- */

/* Returns whether a relay's answer is overdue, by time or by slots. The leader must take its group back while the log
 * still has the slots that those hosts lack. */
static bool is_silent(const struct agent *a, uint16_t host)
{
	const struct host_pace *h = &a->pace.hosts[host];

	return h->silent_ns && (a->now_ns - h->silent_ns >= a->config.leader_lease_ns ||
				a->state.paxos->chosen - h->has_slot > a->config.limits.log_slots / 4 * 3);
}

/* A relay must be registered, which proves that it has the tables. */
static bool may_relay(const struct agent *a, uint16_t host)
{
	return relays_may_feed(a, host) && host_table_alive(a->tables, host) && !is_silent(a, host);
}

static void dismiss(struct agent *a, struct relay_group *g)
{
	struct host_range hosts = relays_group(a, g->relay);

	for (uint16_t host = hosts.first; host < hosts.end; host++)
		take_back(a, host);
	*g = (struct relay_group){ .former = g->relay, .doublings = g->doublings };
	a->relays.n--;
}

/* The hosts take turns, so a relay that has failed is the last to be chosen again. */
static void choose(struct agent *a, struct relay_group *g, struct host_range hosts)
{
	for (uint16_t host = hosts.first; host < hosts.end; host++)
		if (may_relay(a, host) && (!g->relay || (g->relay <= g->former && host > g->former)))
			g->relay = host;
	a->relays.n += g->relay != 0;
}

static void look_at_group(struct agent *a, struct host_range hosts, bool wants_relay)
{
	struct relay_group *g = group_of(a, hosts.first);

	if (g->n_hosts && wants_relay && is_silent(a, g->relay))
		agent_log(a, LOG_NOTICE,
			  "event=relay.silent host=%u text=\"this host does not forward the log in time; another one "
			  "takes over\"",
			  g->relay);
	if (g->relay && (!wants_relay || !may_relay(a, g->relay)))
		dismiss(a, g);
	if (!g->relay && wants_relay)
		choose(a, g, hosts);
}

/* A leader that has stepped down keeps its relays for its last round. */
void relays_look(struct agent *a)
{
	uint32_t size = a->config.relay_group;
	bool wanted = (a->feed.leads || a->feed.left) && size > 1 && a->feed.n_fed > size;

	a->relays.look_ns = a->now_ns + a->config.heartbeat_ns;
	for (uint32_t host = 1; host < a->feed.hosts_end && (wanted || a->relays.n); host += size)
		look_at_group(a, relays_group(a, (uint16_t)host), wanted);
}

void relays_tick(struct agent *a)
{
	if (a->relays.n && a->now_ns >= a->relays.look_ns)
		relays_look(a);
}

void relays_link_changed(struct agent *a, uint16_t host)
{
	take_back(a, host);
	if (group_of(a, host)->relay == host)
		dismiss(a, group_of(a, host));
	a->relays.hosts[host] = (struct relayed_host){ 0 };
	pace_forget(a, host);
}

/* ---- frames ---- */

struct writer relays_pass_on_begin(struct agent *a, uint16_t to, uint64_t slot)
{
	struct writer w = agent_frame_begin(a, MSG_PASS_ON);

	put_u64(&w, a->feed.volume);
	put_u64(&w, slot);
	pace_asked(a, to, slot);
	return w;
}

void relays_pass_on_add(struct writer *w, uint16_t host, uint64_t slots)
{
	put_u16(w, host);
	put_u16(w, (uint16_t)MIN(slots, UINT16_MAX));
}

/* Replaces a relay that has reached no host of its group for too long. A firewall may isolate only this host, or all
 * observers from each other. So the next host tries, but each gets twice as long as the previous one. */
static void reaches_nobody(struct agent *a, struct relay_group *g)
{
	if (!g->futile_ns)
		g->futile_ns = a->now_ns;
	if (a->now_ns - g->futile_ns < a->config.host_lease_ns << g->doublings)
		return;
	if (!g->doublings)
		agent_log(a, LOG_NOTICE,
			  "event=relay.unreachable host=%u text=\"this observer cannot connect to the others, so "
			  "the leader sends them the log itself, which is slower. Open the port between observers\"",
			  g->relay);
	g->doublings = (uint8_t)MIN(g->doublings + 1u, DOUBLINGS_MAX);
	dismiss(a, g);
}

void receive_passed(struct agent *a, uint16_t from, struct reader *r)
{
	uint64_t volume = get_u64(r), slot = get_u64(r);
	struct relay_group *g = group_of(a, from);

	if (!r->ok || slot > a->state.paxos->chosen)
		return;
	pace_answered(a, from, volume, slot);
	if (g->relay != from || !reader_left(r))
		return;
	while (reader_left(r)) {
		uint16_t host = get_u16(r);
		bool is_linked = get_u8(r);

		if (!r->ok || !host || host >= HOSTS_MAX || host == from || group_of(a, host) != g)
			return;
		if (!is_linked)
			take_back(a, host);
		else if (!a->relays.hosts[host].through && relays_may_feed(a, host))
			hand_to_relay(a, host);
	}
	if (!g->n_hosts)
		reaches_nobody(a, g);
}

/* ---- snapshots ---- */

/* The leader passes a snapshot to the relay only while it is busy with another one, so that no host depends on its
 * relay. It never does so for a pool's guest, because only the voter has the ADD results that must precede the snapshot
 * (answers.h). */
bool relays_pass_snapshot(struct agent *a, uint16_t host)
{
	const struct relay_group *g = group_of(a, host);
	bool is_busy = (a->sending.to || a->sending.asked) && a->sending.to != host;

	if (!is_busy || !g->n_hosts || g->relay == host || !relays_may_feed(a, host) || answers_may_be_needed(a, host))
		return false;
	struct writer w = agent_frame_begin(a, MSG_PASS_SNAPSHOT);

	put_u16(&w, host);
	agent_frame_send(a, g->relay, &w);
	return true;
}
