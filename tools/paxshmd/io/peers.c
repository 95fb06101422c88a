/* SPDX-License-Identifier: Apache-2.0 */
#include "peers.h"

#include <stdio.h>
#include <string.h>

#include "../../../lib/base.h"
#include "../../../shm/atom.h"
#include "../../../net/link_hello.h"
#include "../../../shm/state/host_table.h"
#include "../common/log.h"
#include "reactor_internal.h"
#include "resolver.h"
#include "voter_address.h"

_Static_assert(HOSTS_MAX == LINK_HOSTS_MAX, "each host may link");

#define FIRST_KNOCK_MS 50u /* by then a host that runs, and knows that it should connect, has done so */

static bool is_in_force(const struct reactor *r, uint16_t host)
{
	struct voter_list now = agent_voters_in_force(r->agent);

	return voter_list_place(&now, host) >= 0;
}

/* While the list of voters changes, those of before and those to come count. */
static bool is_voter(const struct reactor *r, const struct config_host *h)
{
	return h->role == HOST_VOTER || is_in_force(r, h->id);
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

/* ---- voters that the file here does not name ---- */

/* A voter in force that this host would not connect to by its own file. */
static bool is_sought(struct reactor *r, uint16_t host)
{
	const struct link_peer *p = find(&r->peers, host);

	return host != r->tables->self && is_in_force(r, host) && (!p || p->guest || (!p->dial && !p->knock));
}

static void send_address(struct reactor *r, uint16_t to, const struct voter_address *m)
{
	unsigned char frame[VOTER_ADDRESS_FRAME_MAX];

	links_send(r->peers.links, to, frame, voter_address_put(frame, m));
}

/* A message is lost only with its link, so each new link is asked once. */
static void ask_for_addresses(struct reactor *r, uint16_t to)
{
	struct voter_list now = agent_voters_in_force(r->agent);

	for (unsigned i = 0; i < now.n; i++)
		if (now.voters[i] != to && is_sought(r, now.voters[i]))
			send_address(r, to, &(struct voter_address){ .kind = MSG_ADDRESS_WANTED, .host = now.voters[i] });
}

static void tell_address(struct reactor *r, uint16_t to, uint16_t host)
{
	const struct link_peer *p = find(&r->peers, host);
	struct voter_address answer = { .kind = MSG_ADDRESS, .host = host };

	if (!p)
		return;
	memcpy(answer.addresses, p->addresses, sizeof(answer.addresses));
	send_address(r, to, &answer);
}

static void learn_address(struct reactor *r, const struct voter_address *m)
{
	if (!is_sought(r, m->host) || !addresses_count(m->addresses) || !is_permitted(r, m->addresses))
		return;
	r->peers.sought[m->host] = true;
	links_seek(r->peers.links, m->host, m->addresses);
}

/* ---- links ---- */

/* `linked`: bits LINKED_ */
static void set_linked(struct reactor *r, uint16_t host, uint32_t linked, bool votes)
{
	r->peers.votes[host] = linked && votes;
	atom_store_relaxed(&tables_host(r->tables, host)->linked, linked);
}

/* A voter without a vote makes the cluster less fault-tolerant: logged when it changes. One that is still to become a voter has none. */
static void set_vote(struct reactor *r, uint16_t host, const char *name, bool votes)
{
	struct host_row *row = tables_host(r->tables, host);
	uint32_t role = atom_load_relaxed(&row->role); /* 0: not in our file */
	struct voter_list now = agent_voters_in_force(r->agent);
	struct agent_votes v;

	if (!role || role == HOST_OBSERVER || (role == HOST_VOTER) == votes)
		return;
	atom_store_relaxed(&row->role, votes ? HOST_VOTER : HOST_VOTELESS);
	if (votes || voter_list_place(&now, host) < 0)
		return;
	v = agent_votes(r->agent);
	log_peer(name, r->driver.now_ns, LOG_WARNING,
		 "event=voter.without_vote peer=%s text=\"this voter has no state of before, and does not vote until all voters are connected: %u of %u voters "
		 "vote, %u are needed; see paxshmd(8)\"",
		 log_quote(name), v.votes, v.voters, v.needed);
}

/*
 * Log lines are limited for each host and reason, so that an old reason does not hide a new one. Numbers do not count:
 * an unknown host connects from another port each time.
 */
static void name_limit(char *ret, size_t cap, const char *name, const char *reason)
{
	size_t at = (size_t)snprintf(ret, cap, "%s: ", name);

	for (; *reason && at < cap - 1; reason++)
		if (*reason < '0' || *reason > '9')
			ret[at++] = *reason;
	ret[at] = '\0';
}

static void note_tried(struct peers *p, uint16_t host)
{
	p->split_brain.observers_to_try -= p->to_try[host];
	p->to_try[host] = false;
}

static void handle_refused(struct reactor *r, const struct link_event *event, const char *name)
{
	struct peers *p = &r->peers;
	char limit[192];

	if (event->terms)
		split_brain_link_refused(&p->split_brain, event->hello->from, event->terms);
	else if (event->host)
		split_brain_unreachable(&p->split_brain, event->host);
	note_tried(p, event->host);
	p->split_brain_news = true;
	if (event->host && !event->terms)
		resolver_hurry(p->resolver);
	if (event->usual)
		return;
	name_limit(limit, sizeof(limit), name, event->reason);
	log_peer_once(limit, r->driver.now_ns, LOG_WARNING, "event=link.refused peer=%s reason=%s", log_quote(name), log_quote(event->reason));
}

static void handle_way(struct reactor *r, const struct link_event *event, const char *name)
{
	uint32_t *linked = &tables_host(r->tables, event->host)->linked, before = atom_load_relaxed(linked);

	atom_store_relaxed(linked, event->rdma ? before | LINKED_RDMA : before & ~LINKED_RDMA);
	if (event->rdma)
		log_peer(name, r->driver.now_ns, LOG_INFO, "event=link.rdma peer=%s", log_quote(name));
	else
		log_peer(name, r->driver.now_ns, LOG_NOTICE, "event=link.tcp peer=%s reason=%s", log_quote(name), log_quote(event->reason));
}

static void handle_frame(struct reactor *r, const struct link_event *event)
{
	struct voter_address m;

	if (event->now_ns > r->driver.now_ns)
		agent_driver_set_time(r, event->now_ns);
	if (!voter_address_get(event->frame, event->len, &m))
		agent_driver_step(r, &(struct agent_event){ .kind = AGENT_FRAME, .from = event->host, .bytes = event->frame, .len = event->len });
	else if (m.kind == MSG_ADDRESS_WANTED)
		tell_address(r, event->host, m.host);
	else
		learn_address(r, &m);
}

static void log_unlisted(struct reactor *r, uint16_t host, const char *name)
{
	if (!atom_load_relaxed(&tables_host(r->tables, host)->role))
		log_peer_once(name, r->driver.now_ns, LOG_WARNING,
			      "event=host.unlisted peer=%s text=\"this host is registered, but not in the configuration here: it stays until it stops\"", log_quote(name));
}

static void handle_link(void *context, const struct link_event *event)
{
	struct reactor *r = context;
	struct peers *p = &r->peers;
	uint16_t host = event->host;
	const char *name;

	ASSERT(host < HOSTS_MAX);
	name = host ? tables_host(r->tables, host)->name : "stranger";
	switch (event->kind) {
	case LINK_FRAME: handle_frame(r, event); break;
	case LINK_UP:
		keeper_link_tell_socket(&r->keeper, host, event->socket);
		split_brain_link_up(&p->split_brain, host);
		note_tried(p, host);
		p->split_brain_news = true;
		set_linked(r, host, LINKED_UP | (event->sealed ? LINKED_SEALED : 0u), event->hello->votes);
		log_peer(name, r->driver.now_ns, LOG_INFO, "event=link.up peer=%s votes=%s sealed=%s", log_quote(name), event->hello->votes ? "yes" : "no",
			 event->sealed ? "yes" : "no");
		log_unlisted(r, host, name);
		set_vote(r, host, name, event->hello->votes);
		agent_driver_step(r, &(struct agent_event){ .kind = AGENT_LINK_UP, .from = host, .hello = event->hello });
		ask_for_addresses(r, host);
		break;
	case LINK_DOWN:
		set_linked(r, host, 0, false);
		keeper_link_tell_socket(&r->keeper, host, -1);
		resolver_hurry(p->resolver);
		log_peer(name, r->driver.now_ns, LOG_WARNING, "event=link.down peer=%s reason=%s", log_quote(name), log_quote(event->reason));
		agent_driver_step(r, &(struct agent_event){ .kind = AGENT_LINK_DOWN, .from = host });
		break;
	case LINK_WAY: handle_way(r, event, name); break;
	case LINK_REFUSED: handle_refused(r, event, name); break;
	}
}

/* ---- whether this host may grant locks ---- */

static void log_verdict(const struct split_brain *s, enum agent_withhold verdict, enum agent_withhold before)
{
	char differs[512];

	if (verdict == WITHHOLD_REFUSED)
		log_line(LOG_ERR,
			 "event=voters.refused peer=%u text=\"this host grants no locks: other hosts with another list of voters take precedence. Host %u: %s. "
			 "Correct the configuration and restart paxshmd here; if the others are wrong, stop them and send SIGHUP here\"",
			 s->winner.host, s->winner.host, link_terms_differ(&s->ours, &s->winner.terms, differs, sizeof(differs)));
	else if (verdict == WITHHOLD_FOR_NOW && s->wait_until_ns)
		log_line(LOG_WARNING,
			 "event=voters.wait wait_ms=%llu text=\"hosts with another list of voters have granted locks: this host waits until their leases have "
			 "ended\"",
			 (unsigned long long)(s->wait_ns / NS_PER_MS));
	else if (verdict == WITHHOLD_NOTHING && (before == WITHHOLD_REFUSED || s->wait_until_ns))
		log_line(LOG_NOTICE, "event=voters.agreed text=\"this host grants locks again\"");
}

/* refused_by is for programs, and for the next agent. */
static void set_verdict(struct reactor *r, enum agent_withhold verdict)
{
	if (verdict == r->peers.verdict)
		return;
	r->peers.verdict = verdict;
	atom_store_relaxed(&r->tables->refused_by, verdict == WITHHOLD_REFUSED ? r->peers.split_brain.winner.host : 0u);
	agent_driver_step(r, &(struct agent_event){ .kind = AGENT_WITHHOLD, .withhold = verdict });
}

/* The hosts of an earlier cluster need not be looked for any more: choose_peers(). */
static void end_search(struct reactor *r)
{
	r->peers.searches = false;
	for (unsigned i = 0; i < r->config->n_hosts; i++) {
		const struct config_host *h = &r->config->hosts[i];
		struct link_peer *p = find(&r->peers, h->id);

		if (!p || is_voter(r, h))
			continue;
		p->knock = false;
		links_stop_knocking(r->peers.links, h->id);
	}
}

static void check_split_brain(struct reactor *r)
{
	struct peers *p = &r->peers;
	enum agent_withhold before = p->verdict, verdict;
	bool waited = p->split_brain.wait_until_ns;

	if (r->tables->agreed.history && !p->split_brain.is_founded)
		p->split_brain.is_founded = p->split_brain_news = true;
	if (!p->split_brain_news && r->driver.now_ns < p->split_brain_at_ns)
		return;
	p->split_brain_news = false;
	verdict = split_brain_decide(&p->split_brain, r->driver.now_ns, &p->split_brain_at_ns);
	links_set_terms(p->links, &p->split_brain.ours);
	if (p->searches && p->split_brain.ours.serves)
		end_search(r);
	if (verdict != before || waited != (p->split_brain.wait_until_ns != 0))
		log_verdict(&p->split_brain, verdict, before);
	set_verdict(r, verdict);
}

/* ---- who connects to whom ---- */

/*
 * An observer connects to the voters. Of two voters the one with the smaller id connects, and the other one when that
 * does not happen. Observers have no links to each other.
 *
 * Each side applies this rule to its own file. A host that only an earlier file listed may take this one for an observer,
 * and wait for it.
 */
static void choose_peers(struct reactor *r)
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
		/* One that knows no cluster yet looks for it at the hosts that were its voters before. */
		p->knock = !p->dial && votes && (voter || unlisted || r->peers.searches);
		r->peers.to_try[h->id] = p->knock && !voter && !unlisted;
		p->eager = p->knock && unlisted;
		p->guest = unlisted;
		r->peers.n++;
	}
}

/* A registered host keeps its link when it is missing in a file that was read later: its programs may hold locks. A host
 * that has no tables yet cannot tell whether a voter is registered, and needs that voter to get them. */
static bool admits(void *context, uint16_t host)
{
	struct reactor *r = context;
	struct host_row *row = tables_host(r->tables, host);

	if (!host_table_alive(r->tables, host) && !(r->peers.sought[host] && is_in_force(r, host)))
		return false;
	if (!row->name[0])
		snprintf(row->name, sizeof(row->name), "host-%u", host);
	if (!find(&r->peers, host))
		r->peers.at[r->peers.n++] = (struct link_peer){ .host = host, .guest = true };
	return true;
}

static int open_links(struct reactor *r)
{
	struct peers *p = &r->peers;
	struct link_config config = {
		.hello = agent_hello(r->agent),
		.remembers = agent_history(r->agent),
		.terms = agent_terms(r->agent),
		.peers = p->at,
		.n_peers = p->n,
		.admits = admits,
		.listen_fd = -1,
		.rdma = r->config->rdma == RDMA_NO ? LINK_RDMA_NO : LINK_RDMA_AUTO,
		.first_knock_ms = p->past.founding || p->past.served ? FIRST_KNOCK_MS : LINK_PATIENCE_MS,
		.keys = r->config->keys,
		.insecure = r->config->insecure,
	};
	int rc = links_open(&p->links, r->loop, &config, handle_link, r);

	for (unsigned i = 0; i < r->listeners.n && !rc; i++)
		rc = links_listen(p->links, r->listeners.at[i].fd);
	split_brain_start(&p->split_brain, &config.terms, config.hello.from, p->past, r->driver.now_ns);
	for (unsigned i = 0; i < p->n; i++)
		p->split_brain.observers_to_try += p->to_try[p->at[i].host];
	p->split_brain_news = true;
	return rc;
}

/* This host is not a voter yet, or no more: the voters may take it for an observer, and wait for it. */
static void seek_voters(struct reactor *r)
{
	for (unsigned i = 0; i < r->peers.n; i++) {
		const struct link_peer *p = &r->peers.at[i];

		if (p->knock && is_in_force(r, p->host))
			links_seek(r->peers.links, p->host, p->addresses);
	}
}

static void follow_voters(struct reactor *r)
{
	struct peers *p = &r->peers;
	struct voter_list now = agent_voters_in_force(r->agent);
	struct wire_terms terms;

	if (!memcmp(&now, &p->voters, sizeof(now)))
		return;
	p->voters = now;
	terms = agent_terms(r->agent);
	split_brain_set_voters(&p->split_brain, &terms);
	p->split_brain_news = true;
	if (!is_in_force(r, r->tables->self))
		seek_voters(r);
	for (unsigned i = 0; i < p->n; i++)
		if (p->votes[p->at[i].host])
			ask_for_addresses(r, p->at[i].host);
}

/* The agent shows this host as a voter without a vote whenever it has lost its vote, also when that was meant. */
static void show_retirement(struct reactor *r)
{
	const struct config_host *self = &r->config->hosts[r->config->self];
	uint32_t *role = &tables_host(r->tables, self->id)->role;

	if (atom_load_relaxed(role) == HOST_VOTELESS && !is_voter(r, self))
		atom_store_relaxed(role, HOST_OBSERVER);
}

int peers_start(struct reactor *r)
{
	const struct config *c = r->config;
	struct peers *p = &r->peers;
	int rc;

	p->past.served = r->tables->agreed.history != 0;
	p->past.founding = r->founding && !p->past.served;
	p->past.stopped = atom_load_relaxed(&r->tables->refused_by) != 0;
	p->searches = !p->past.served || p->past.stopped;
	choose_peers(r);
	listeners_set_addresses(&r->listeners, c->hosts[c->self].addresses);
	rc = resolver_start(&p->resolver, c);
	if (rc)
		log_line(LOG_WARNING, "event=resolver.failed error=%s text=\"names of hosts are looked up only when paxshmd starts, and on SIGHUP\"",
			 log_quote(strerror(-rc)));
	return p->resolver ? loop_poll(r->loop, resolver_fd(p->resolver), watch_tag(WATCH_RESOLVER, 0, 0)) : 0;
}

uint64_t peers_tick(struct reactor *r)
{
	struct peers *p = &r->peers;
	uint64_t until;
	int rc;

	if (r->peer_fd < 0)
		return NEVER;
	until = listeners_tick(r);
	if (!p->links && !r->listeners.n) {
		set_verdict(r, WITHHOLD_FOR_NOW);
		return until;
	}
	rc = p->links ? 0 : open_links(r);
	if (rc) {
		log_line(LOG_ERR, "event=loop.failed error=%s", log_quote(strerror(-rc)));
		keeper_link_exit(&r->keeper, 1);
		return 0;
	}
	follow_voters(r);
	show_retirement(r);
	check_split_brain(r);
	return MIN(until, p->split_brain_at_ns);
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
		log_line(LOG_WARNING, "event=address.refused host=%s name=%s address=%s text=\"there is no key for links over a network: see key in paxshmd.conf(5)\"",
			 log_quote(h->name), log_quote(h->address_text), log_quote(config_address(&now, text)));
		return;
	}
	log_line(LOG_NOTICE, "event=address.changed host=%s name=%s address=%s", log_quote(h->name), log_quote(h->address_text),
		 log_quote(config_address(&now, text)));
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

void peers_handle_resolver(struct reactor *r)
{
	struct resolved changed;

	while (resolver_next(r->peers.resolver, &changed))
		set_addresses(r, &changed);
}
