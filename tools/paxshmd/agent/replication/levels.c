/* SPDX-License-Identifier: Apache-2.0 */
/*
 * levels: whether all hosts can read a command.
 *
 * An agent of an earlier build cannot read later commands (shm/state/level.h), and its tables would differ from then
 * on. So each agent announces its level on each link, until the peer acknowledges it. The leader tells all hosts the
 * lowest level, and accepts no command above it. Once a command was accepted, hellos carry its level, and no host below
 * it can connect (net/wire.h).
 *
 * So a host with an older build never sees such a command. If only a follower is linked to the old host, that follower
 * closes the link in the step in which it applies the first such command, and it sends no slot before it has applied
 * it. The old host can get the command only from the next leader, if the leader dies just then. It is then cut off, and
 * without a quorum it has no lease.
 *
 * Each host that joins makes the lowest level unknown for a moment. The leader does not announce that, because the
 * start of a cluster would then take a quadratic number of messages. It refuses a command that arrives in that moment,
 * and the command's host then asks for the level.
 *
 * A hello never carries less than LEVEL_OLDEST, which keeps out the releases with a lower level. A peer's hello says
 * what its cluster uses and not what its build can read, so no peer is refused for a low level there. Only its
 * announcement counts.
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

#define AGAIN_BEATS 8u /* from one announcement to the next, while it is not acknowledged */

uint32_t level_own(const struct agent *a)
{
	return LEVEL + a->config.levels_planted;
}

uint32_t level_in_use(const struct agent *a)
{
	return MAX(a->levels.used, tables_level(a->tables));
}

uint32_t level_required(const struct agent *a)
{
	return MAX(level_in_use(a), LEVEL_OLDEST - a->config.oldest_planted);
}

/* ---- announcements ---- */

static void send_level(struct agent *a, uint16_t to, bool heard)
{
	struct writer w = agent_frame_begin(a, MSG_LEVEL);
	enum known names = a->levels.lowest < LEVEL_NAMES ? KNOWN_NO : a->levels.all_known ? KNOWN_YES : KNOWN_NOT_YET;

	if (!a->commands.leading)
		names = KNOWN_NOT_YET;
	a->levels.peer[to].waits = names == KNOWN_NOT_YET;
	put_u8(&w, (uint8_t)names);
	put_u16(&w, a->levels.lacks);
	put_u8(&w, heard);
	put_u8(&w, (uint8_t)level_own(a));
	put_u8(&w, a->levels.lowest);
	agent_frame_send(a, to, &w);
}

/* Sends this host's level to all linked hosts, or only to those that still wait to hear the lowest level. */
static void announce(struct agent *a, bool to_all)
{
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		if (a->linked[host] && (to_all || a->levels.peer[host].waits))
			send_level(a, host, false);
}

/* Shows programs whether the linked host has an older build than this one. */
static void publish(struct agent *a, uint16_t host)
{
	uint32_t *linked = &tables_host(a->tables, host)->linked, now = atom_load_relaxed(linked);

	if (now)
		atom_store_relaxed(linked, a->levels.peer[host].level < level_own(a) ? now | LINKED_OLDER
										     : now & ~LINKED_OLDER);
}

void levels_link_up(struct agent *a, uint16_t host)
{
	a->levels.look = true;
	a->levels.peer[host].linked_ns = a->now_ns;
	send_level(a, host, false);
}

/* Returns whether a peer has not announced its level for a host lease. The leader then reconnects, because an agent
 * that was stopped right after its hello keeps its link, and the lowest level would stay unknown. */
static bool is_silent(const struct agent *a, const struct peer_level *p)
{
	return a->commands.leading && !p->known && a->now_ns - p->linked_ns > a->config.host_lease_ns;
}

/* Repeats the announcements that were not acknowledged. That includes peers from which nothing has arrived, because the
 * link may work in the other direction. */
static void repeat(struct agent *a)
{
	if (a->now_ns < a->levels.again_ns)
		return;
	a->levels.again_ns = a->now_ns + AGAIN_BEATS * a->config.heartbeat_ns;
	for (uint16_t host = 1; host < HOSTS_MAX; host++) {
		const struct peer_level *p = &a->levels.peer[host];
		bool asks = host == a->paxos.leader && !a->levels.all_known;

		if (a->linked[host] && is_silent(a, p))
			agent_act(a, ACTION_RELINK)->to = host;
		else if (a->linked[host] && (!p->heard || asks))
			send_level(a, host, p->known && !asks);
	}
}

void receive_level(struct agent *a, uint16_t from, struct reader *r)
{
	struct peer_level *p = &a->levels.peer[from];
	uint8_t names = get_u8(r);
	uint16_t lacks = get_u16(r);
	bool heard = get_u8(r);
	uint8_t level = get_u8(r), lowest = get_u8(r);

	if (!reader_done(r) || names > KNOWN_YES)
		return;
	a->levels.look |= !p->known || p->level != level;
	p->known = true;
	p->level = level;
	p->heard |= heard;
	publish(a, from);
	if (level < level_required(a)) {
		agent_bad_peer(
			a, from,
			"its paxshmd is too old for what this cluster uses: install the version of this host there");
		return;
	}
	if (!heard)
		send_level(a, from, true);
	if (from != a->paxos.leader)
		return;
	a->levels.all_known = names != KNOWN_NOT_YET;
	a->levels.lowest = a->levels.all_known ? lowest : LEVEL_MAX;
	a->levels.lacks = lacks;
}

/* ---- hosts that were started with another build ---- */

bool level_fits(struct agent *a, uint16_t host, const struct wire_hello *hello)
{
	struct peer_level *p = &a->levels.peer[host];

	*p = (struct peer_level){ .ahead = hello->level > level_own(a) };
	if (!p->ahead)
		return true;
	agent_log(a, LOG_ERR,
		  "event=level.refused peer=%u level=%u own=%u text=\"this paxshmd is too old for what the cluster "
		  "uses: install the peer's version here, and restart paxshmd\"",
		  host, hello->level, level_own(a));
	send_level(a, host, false); /* the peer then logs the problem too, and closes the link */
	return false;
}

/* ---- the leader ---- */

void levels_hosts_changed(struct agent *a)
{
	a->levels.look = true;
}

/* Returns whether the host's level limits the cluster. An absent voter will return, so it counts with its last known
 * level. */
static bool counts(const struct agent *a, uint16_t host)
{
	return a->linked[host] || host_table_alive(a->tables, host) ||
	       (a->levels.peer[host].known && agent_voter(a, host) >= 0);
}

static void look(struct agent *a)
{
	struct levels before = a->levels;

	a->levels.look = false;
	a->levels.all_known = true;
	a->levels.lowest = (uint8_t)MIN(level_own(a), a->levels.limit ? a->levels.limit : LEVEL_MAX);
	a->levels.lacks = 0;
	for (uint16_t host = 1; host < HOSTS_MAX; host++) {
		const struct peer_level *p = &a->levels.peer[host];

		if (host == a->config.self || !counts(a, host))
			continue;
		a->levels.all_known &= p->known;
		if (!p->known || p->level >= a->levels.lowest)
			continue;
		a->levels.lowest = p->level;
		a->levels.lacks = host;
	}
	if (before.lowest != a->levels.lowest)
		announce(a, true);
	else if (a->levels.all_known)
		announce(a, false);
}

bool level_use(struct agent *a, uint32_t level)
{
	if (level_known(a, level) != KNOWN_YES)
		return false;
	a->levels.used = MAX(a->levels.used, level);
	return true;
}

/* ---- every host ---- */

enum known level_known(const struct agent *a, uint32_t level)
{
	const struct peer_level *leader = &a->levels.peer[a->paxos.leader];

	if (level <= level_in_use(a))
		return KNOWN_YES;
	if (a->levels.lowest < level || (leader->known && leader->level < level && a->paxos.leader != a->config.self))
		return KNOWN_NO;
	return a->levels.all_known ? KNOWN_YES : KNOWN_NOT_YET;
}

enum known level_of_peer(const struct agent *a, uint16_t host, uint32_t level)
{
	const struct peer_level *p = &a->levels.peer[host];

	if (!p->known)
		return KNOWN_NOT_YET;
	return p->level >= level ? KNOWN_YES : KNOWN_NO;
}

uint32_t agent_common_level(const struct agent *a)
{
	uint32_t level = level_own(a);

	while (level_known(a, level) == KNOWN_NO)
		level--;
	return level_known(a, level) == KNOWN_YES ? level : 0;
}

void agent_limit_level(struct agent *a, uint32_t level)
{
	a->levels.look |= a->levels.limit != level;
	a->levels.limit = level;
}

uint16_t level_oldest_host(const struct agent *a)
{
	return a->levels.lacks && a->levels.lowest < level_own(a) ? a->levels.lacks : a->paxos.leader;
}

void levels_ask_again(struct agent *a)
{
	if (a->commands.leading) /* the leader is the source of this knowledge */
		return;
	a->levels.all_known = false;
	a->levels.lowest = LEVEL_MAX;
	a->levels.again_ns = 0;
}

/* Puts a newly activated level into the hello. Peers that have not announced that level must reconnect, so that they
 * read it there. */
static void tell_in_use(struct agent *a)
{
	a->levels.told = level_in_use(a);
	agent_act(a, ACTION_HELLO);
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		if (a->linked[host] && a->levels.told && level_of_peer(a, host, a->levels.told) != KNOWN_YES)
			agent_act(a, ACTION_RELINK)->to = host;
}

void levels_tick(struct agent *a)
{
	repeat(a);
	if (a->commands.leading && a->levels.look && !snapshot_installing(a))
		look(a);
	if (a->levels.told != level_in_use(a))
		tell_in_use(a);
}
