/* SPDX-License-Identifier: Apache-2.0 */
/*
 * observer_links: links between observers. A relay makes them to the hosts that it feeds. Two observers that often hand
 * a lock to each other make a *hand-off link*, which saves the hop through the leader.
 *
 * Nothing may depend on such a link, because a firewall may forbid it. Then the attempts become rare.
 *
 * A host has HANDOFF_LINKS_MAX places for hand-off links, and a link takes one at each end before it is dialled:
 *
 *     A takes a place --- LINK_WANTED, through the leader ---> B takes a place and connects
 *                     <-- LINK_MADE, on the new link ---------
 *
 * A host without a free place does not answer. Places are freed only by the periodic review, whether their link is
 * unused, was never made, or has ended. So each place causes at most one handshake in a period, and no link displaces
 * another one.
 *
 * Closing a link would fail the calls that wait for a reply on it, so messages avoid hand-off links. A link that the
 * feed or another host's message uses is *kept*: it takes no place, and stays until it breaks.
 */
#include "tools/paxshmd/agent/internal.h"

#define FIRST_PAUSE_BEATS 10u
#define LONGEST_PAUSE_LEASES 8u /* host leases */

#define PERIOD_LEASES 2u     /* host leases from one review to the next */
#define HANDOFFS_TO_LINK 16u /* in one period; so many detours take about as long as a handshake */
#define HANDOFFS_TO_STAY 4u  /* lower, so that a steady rate does not open and close a link by turns */

static bool both_observe(const struct agent *a, uint16_t host)
{
	return host != a->config.self && agent_voter(a, host) < 0 && agent_voter(a, a->config.self) < 0;
}

static bool act_on_link(struct agent *a, enum agent_action_kind kind, uint16_t host)
{
	struct agent_action *action = agent_act(a, kind);

	if (action)
		action->to = host;
	return action;
}

/* ---- places ---- */

/* Reserves a place for a hand-off link to `host`; returns false if all are taken. A new place survives the next review,
 * so its link has at least a period to come up. */
static bool take_place(struct agent *a, uint16_t host)
{
	struct observer_links *links = &a->observer_links;
	struct observer_link *l = &links->hosts[host];

	if (!l->has_place && links->n_places >= HANDOFF_LINKS_MAX)
		return false;
	links->n_places += !l->has_place;
	l->has_place = true;
	l->handoffs = HANDOFFS_TO_STAY;
	return true;
}

static void free_place(struct agent *a, uint16_t host)
{
	struct observer_link *l = &a->observer_links.hosts[host];

	a->observer_links.n_places -= l->has_place;
	l->has_place = false;
}

static void review(struct agent *a, uint16_t host)
{
	struct observer_link *l = &a->observer_links.hosts[host];

	if (l->has_place && l->handoffs < HANDOFFS_TO_STAY) {
		if (l->is_for_handoffs && both_observe(a, host))
			act_on_link(a, ACTION_UNLINK, host);
		free_place(a, host);
	}
	l->handoffs = 0;
	l->is_kept &= a->linked[host];
}

/* The review needs no timer, because an observer wakes to renew its lease several times in a period. */
void observer_links_tick(struct agent *a)
{
	if (a->now_ns < a->observer_links.review_ns)
		return;
	a->observer_links.review_ns = a->now_ns + PERIOD_LEASES * a->config.host_lease_ns;
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		review(a, host);
}

/* ---- links that are kept ---- */

void observer_link_keep(struct agent *a, uint16_t host)
{
	struct observer_link *l = &a->observer_links.hosts[host];

	free_place(a, host);
	l->is_for_handoffs = l->is_dialled = false;
	l->is_kept = true;
}

/* Both flags are needed: a hand-off link has its place before LINK_MADE arrives, and is still up for a moment after its
 * place was freed. */
bool observer_link_lasts(const struct agent *a, uint16_t host)
{
	const struct observer_link *l = &a->observer_links.hosts[host];

	return a->linked[host] && !l->has_place && !l->is_for_handoffs;
}

void observer_link_wanted(struct agent *a, uint16_t host)
{
	struct observer_link *l = &a->observer_links.hosts[host];

	observer_link_keep(a, host);
	if (a->linked[host] || a->now_ns < l->again_ns || !act_on_link(a, ACTION_LINK, host))
		return;
	l->pause_ns = MIN(MAX(2 * l->pause_ns, FIRST_PAUSE_BEATS * a->config.heartbeat_ns),
			  LONGEST_PAUSE_LEASES * a->config.host_lease_ns);
	l->again_ns = a->now_ns + l->pause_ns;
}

/* ---- hand-off links ---- */

static bool may_link(const struct agent *a, uint16_t host)
{
	return !a->linked[host] && !a->observer_links.hosts[host].is_kept && both_observe(a, host);
}

void observer_link_used(struct agent *a, uint16_t host)
{
	struct observer_link *l = &a->observer_links.hosts[host];

	if (l->handoffs < HANDOFFS_TO_STAY)
		l->handoffs++;
}

bool observer_link_missed(struct agent *a, uint16_t host)
{
	struct observer_link *l = &a->observer_links.hosts[host];
	unsigned often = a->config.handoffs_to_link ? a->config.handoffs_to_link : HANDOFFS_TO_LINK;

	if (l->has_place || !may_link(a, host))
		return false;
	if (l->handoffs < often)
		l->handoffs++;
	return l->handoffs >= often && take_place(a, host);
}

void receive_link_wanted(struct agent *a, uint16_t from, struct reader *r)
{
	if (reader_done(r) && may_link(a, from) && take_place(a, from))
		a->observer_links.hosts[from].is_dialled = act_on_link(a, ACTION_LINK, from);
}

/* Accepts a new link as a hand-off link, or closes it if no place is free. The reserved place may be gone, if the link
 * came very late or the previous agent asked for it. */
static void admit(struct agent *a, uint16_t host)
{
	struct observer_link *l = &a->observer_links.hosts[host];

	if (l->is_kept || !both_observe(a, host))
		return;
	l->is_for_handoffs = true;
	if (!take_place(a, host))
		act_on_link(a, ACTION_UNLINK, host);
}

void receive_link_made(struct agent *a, uint16_t from, struct reader *r)
{
	if (reader_done(r) && a->linked[from])
		admit(a, from);
}

/* ---- any link ---- */

void observer_link_up(struct agent *a, uint16_t host)
{
	struct observer_link *l = &a->observer_links.hosts[host];

	l->pause_ns = 0;
	if (l->is_dialled)
		admit(a, host);
	l->is_dialled = false;
	if (!l->is_for_handoffs)
		return;
	struct writer w = agent_frame_begin(a, MSG_LINK_MADE);

	agent_frame_send(a, host, &w);
}

void observer_link_down(struct agent *a, uint16_t host)
{
	struct observer_link *l = &a->observer_links.hosts[host];

	l->is_for_handoffs = l->is_kept = false;
}
