/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/peers/peer_list.h"

#include <stdio.h>
#include <string.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "shm/state/host_table.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/io/reactor_internal.h"
#include "tools/paxshmd/io/peers/resolver.h"
#include "tools/paxshmd/io/peers/voter_address.h"

static bool is_in_force(const struct reactor *r, uint16_t host)
{
	struct voter_list now = agent_current_voters(r->agent);

	return voter_list_place(&now, host) >= 0;
}

/* Both the current voters and the configured ones count as voters. They differ while the list of voters changes. */
static bool is_voter(const struct reactor *r, const struct config_host *h)
{
	return h->role == HOST_VOTER || is_in_force(r, h->id);
}

/* Returns the host's role, or 0 if this host's configuration does not list it. */
static uint32_t role_of(const struct reactor *r, uint16_t host)
{
	return atom_load_relaxed(&tables_host(r->tables, host)->role);
}

static bool is_observer(const struct reactor *r, uint16_t host)
{
	return !is_in_force(r, host) && (!role_of(r, host) || role_of(r, host) == HOST_OBSERVER);
}

bool peer_list_both_observe(const struct reactor *r, uint16_t host)
{
	return is_observer(r, host) && is_observer(r, (uint16_t)r->tables->self);
}

void peer_list_mark_hosts_up(const struct reactor *r, uint8_t bits[HOSTS_MAX / 8])
{
	const struct tables *t = r->tables;

	for (uint16_t id = 1; id < t->n_hosts; id++)
		if (id == t->self || atom_load_relaxed(&tables_host(t, id)->linked) ||
		    (peer_list_both_observe(r, id) && host_table_alive(t, id)))
			bits[id / 8] |= (uint8_t)(1u << id % 8);
}

static bool is_permitted(const struct reactor *r, const union address addresses[ADDRESSES_MAX])
{
	for (unsigned i = 0; i < addresses_count(addresses); i++)
		if (!config_permits(r->config, &addresses[i]))
			return false;
	return true;
}

static struct link_peer *find(struct peers *p, uint16_t host)
{
	for (unsigned i = 0; i < p->n; i++)
		if (p->at[i].host == host)
			return &p->at[i];
	return NULL;
}

/* ---- who connects to whom ---- */

/*
 * An observer connects to the voters. Of two voters the one with the smaller id connects, and the other one when that
 * does not happen. Two observers have a link only when one of them has asked for it.
 *
 * Each side applies this rule to its own configuration. A host that only an earlier configuration listed may regard
 * this host as an observer and wait for it, so a voter connects to such a host at once.
 */
void peer_list_choose(struct reactor *r)
{
	const struct config *c = r->config;
	const struct config_host *self = &c->hosts[c->self];
	bool votes = is_voter(r, self);
	unsigned known = config_known_hosts(c);

	for (unsigned i = 0; i < known; i++) {
		const struct config_host *h = &c->hosts[i];
		struct link_peer *p = &r->peers.at[r->peers.n];
		bool voter = is_voter(r, h), unlisted = i >= c->n_hosts;

		if (h == self || (!voter && !votes) || (unlisted && !is_permitted(r, h->addresses)))
			continue;
		p->host = h->id;
		memcpy(p->addresses, h->addresses, sizeof(p->addresses));
		snprintf(p->name, sizeof(p->name), "%s", h->name);
		p->dial = voter && (!votes || self->id < h->id);
		/* A voter that knows no cluster yet also connects to its observers, because they may be the voters of
		 * an existing cluster. */
		p->reverse = !p->dial && votes && (voter || unlisted || r->peers.searches);
		r->peers.unheard[h->id] = p->reverse && !voter && !unlisted;
		p->eager = p->reverse && unlisted;
		p->guest = unlisted;
		r->peers.n++;
	}
}

void peer_list_add_guest(struct reactor *r, uint16_t host)
{
	struct host_row *row = tables_host(r->tables, host);

	if (!row->name[0])
		snprintf(row->name, sizeof(row->name), "host-%u", host);
	if (!find(&r->peers, host))
		r->peers.at[r->peers.n++] = (struct link_peer){ .host = host, .guest = true };
}

/* Decides whether a host that is not a configured peer may link. A registered host may, even if a reloaded
 * configuration omits it, because its programs may hold locks. A current voter may, registered or not, because a
 * majority may need it. An observer also admits the other observers of its configuration, and those whose address it
 * has asked for. */
bool peer_list_admits(void *context, uint16_t host)
{
	struct reactor *r = context;

	if (!host_table_alive(r->tables, host) && !is_in_force(r, host) && !role_of(r, host) && !r->peers.wanted[host])
		return false;
	peer_list_add_guest(r, host);
	return true;
}

/* Stops connecting to observers in search of an existing cluster, which peer_list_choose() has set up. */
void peer_list_end_search(struct reactor *r)
{
	r->peers.searches = false;
	for (unsigned i = 0; i < r->config->n_hosts; i++) {
		const struct config_host *h = &r->config->hosts[i];
		struct link_peer *p = find(&r->peers, h->id);

		if (!p || is_voter(r, h))
			continue;
		p->reverse = false;
		links_stop_reverse_connect(r->peers.links, h->id);
	}
}

/* ---- voters that the file here does not name ---- */

/* Returns whether `host` is a current voter to which this host would not connect by its own configuration. */
static bool is_sought(struct reactor *r, uint16_t host)
{
	const struct link_peer *p = find(&r->peers, host);

	return host != r->tables->self && is_in_force(r, host) && (!p || p->guest || (!p->dial && !p->reverse));
}

static void send_address_frame(struct reactor *r, uint16_t to, const struct voter_address *m)
{
	unsigned char frame[VOTER_ADDRESS_FRAME_MAX];

	links_send(r->peers.links, to, frame, voter_address_put(frame, m));
}

/* Asks the host `to` for the addresses of the voters that this host seeks. The question needs no retry: it is lost only
 * with its link, and each new link is asked again. */
void peer_list_ask_for_addresses(struct reactor *r, uint16_t to)
{
	struct voter_list now = agent_current_voters(r->agent);

	for (unsigned i = 0; i < now.n; i++)
		if (now.voters[i] != to && is_sought(r, now.voters[i]))
			send_address_frame(
				r, to, &(struct voter_address){ .kind = MSG_ADDRESS_WANTED, .host = now.voters[i] });
}

static void receive_address_wanted(struct reactor *r, uint16_t to, uint16_t host)
{
	const struct link_peer *p = find(&r->peers, host);
	struct voter_address answer = { .kind = MSG_ADDRESS, .host = host };

	if (!p)
		return;
	bool is_told = !is_in_force(r, host) && addresses_count(r->peers.told[host]);

	memcpy(answer.addresses, is_told ? r->peers.told[host] : p->addresses, sizeof(answer.addresses));
	send_address_frame(r, to, &answer);
}

static void receive_address(struct reactor *r, uint16_t from, const struct voter_address *m)
{
	if (m->host == from) {
		memcpy(r->peers.told[from], m->addresses, sizeof(m->addresses));
		return;
	}
	if (m->host >= HOSTS_MAX || !addresses_count(m->addresses) || !is_permitted(r, m->addresses))
		return;
	if (is_sought(r, m->host))
		links_seek(r->peers.links, m->host, m->addresses);
	else if (r->peers.wanted[m->host])
		links_connect_once(r->peers.links, m->host, m->addresses);
}

void peer_list_take_frame(struct reactor *r, const struct link_event *event)
{
	struct voter_address m;

	if (!voter_address_get(event->frame, event->len, &m))
		return;
	if (m.kind == MSG_ADDRESS_WANTED)
		receive_address_wanted(r, event->host, m.host);
	else
		receive_address(r, event->host, &m);
}

/* Connects to the current voters at once. This host is not a current voter, so they may regard it as an observer and
 * wait for it to connect. */
static void seek_voters(struct reactor *r)
{
	for (unsigned i = 0; i < r->peers.n; i++) {
		const struct link_peer *p = &r->peers.at[i];

		if (p->reverse && is_in_force(r, p->host))
			links_seek(r->peers.links, p->host, p->addresses);
	}
}

void peer_list_follow_voters(struct reactor *r)
{
	const struct peers *p = &r->peers;

	if (!is_in_force(r, r->tables->self))
		seek_voters(r);
	for (unsigned i = 0; i < p->n; i++)
		if (p->votes[p->at[i].host])
			peer_list_ask_for_addresses(r, p->at[i].host);
}

/* ---- links between observers ---- */

/* Tells a voter where this observer listens. Other hosts cannot find that out: they do not resolve the names of
 * observers, and no configuration lists a guest. A loopback address is sent only to a voter that is itself reached over
 * loopback, and so runs on this machine. */
void peer_list_tell_address(struct reactor *r, uint16_t to)
{
	const struct link_peer *p = find(&r->peers, to);
	struct voter_address own = { .kind = MSG_ADDRESS, .host = (uint16_t)r->tables->self };
	const union address *address;
	unsigned n = 0;

	if (!p || !is_observer(r, own.host))
		return;
	for (unsigned i = 0; n < ADDRESSES_MAX && (address = listeners_address(r, i)); i++)
		if (!address_is_loopback(address) || address_is_loopback(&p->addresses[0]))
			own.addresses[n++] = *address;
	send_address_frame(r, to, &own);
}

void peer_list_link_to_observer(struct reactor *r, uint16_t host)
{
	uint16_t leader = (uint16_t)r->tables->leader;

	if (!r->peers.links || links_is_up(r->peers.links, host))
		return;
	r->peers.wanted[host] = true;
	send_address_frame(r, leader, &(struct voter_address){ .kind = MSG_ADDRESS_WANTED, .host = host });
}

/* ---- two machines with one id ---- */

bool peer_list_is_registered(void *context, const struct wire_hello *hello)
{
	const struct reactor *r = context;

	return host_table_alive(r->tables, hello->from) && tables_host(r->tables, hello->from)->nonce == hello->nonce;
}

/* Tests whether a linked host is alive, by asking it for this host's address. Every linked host knows this one, and so
 * answers. */
void peer_list_probe(void *context, uint16_t host)
{
	struct reactor *r = context;

	send_address_frame(r, host,
			   &(struct voter_address){ .kind = MSG_ADDRESS_WANTED, .host = (uint16_t)r->tables->self });
}

/* ---- addresses that change ---- */

static void set_addresses(struct reactor *r, const struct resolved *changed)
{
	const struct config_host *h = &r->config->hosts[changed->host];
	struct peers *p = &r->peers;
	struct config_host now = *h;
	struct link_peer *peer;
	char text[CONFIG_ADDRESS];

	memcpy(now.addresses, changed->addresses, sizeof(now.addresses));
	if (!is_permitted(r, changed->addresses)) {
		log_line(LOG_WARNING,
			 "event=address.refused host=%s name=%s address=%s text=\"this address is not used, because "
			 "links over a network need a key: see key in paxshmd.conf(5)\"",
			 log_quote(h->name), log_quote(h->address_text), log_quote(config_address(&now, text)));
		return;
	}
	log_line(LOG_NOTICE, "event=address.changed host=%s name=%s address=%s", log_quote(h->name),
		 log_quote(h->address_text), log_quote(config_address(&now, text)));
	if (changed->host == r->config->self) {
		listeners_set_addresses(&r->listeners, changed->addresses);
		return;
	}
	peer = find(p, h->id);
	if (peer)
		memcpy(peer->addresses, changed->addresses, sizeof(peer->addresses));
	if (p->links)
		links_moved(p->links, h->id, changed->addresses);
}

void peer_list_handle_resolver(struct reactor *r)
{
	struct resolved changed;

	while (resolver_next(r->peers.resolver, &changed))
		set_addresses(r, &changed);
}
