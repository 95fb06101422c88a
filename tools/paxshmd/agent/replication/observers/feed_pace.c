/* SPDX-License-Identifier: Apache-2.0 */
/*
 * feed_pace: how far behind the hosts are that the leader feeds, and whether the leader must wait for them.
 *
 * A host answers PASS_ON when it has applied the slots before that frame. While most hosts are two rounds behind, the
 * leader proposes only a few slots per heartbeat. Without that limit their links would fill up and break, and each host
 * would need a snapshot. The leader never waits for a single host, nor for hosts that have stopped answering.
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

#define BEHIND_BYTES (2ull * FEED_ROUND_BYTES)
#define STOPPED_BEATS 25u /* after so many heartbeats without an answer, a host counts as stopped, not slow */
#define SLOTS_A_BEAT 2u   /* the slots per heartbeat that a leader still proposes while it waits */
#define LOG_AGAIN_NS (600 * NS_PER_S)

void pace_forget(struct agent *a, uint16_t host)
{
	a->pace.hosts[host] = (struct host_pace){ 0 };
}

bool pace_is_due(const struct agent *a, uint16_t host)
{
	return a->feed.volume - a->pace.hosts[host].asked >= FEED_ROUND_BYTES / 2;
}

void pace_asked(struct agent *a, uint16_t host, uint64_t slot)
{
	struct host_pace *h = &a->pace.hosts[host];

	if (!h->silent_ns)
		*h = (struct host_pace){ .silent_ns = a->now_ns, .has = a->feed.volume, .has_slot = slot };
	h->asked = a->feed.volume;
}

void pace_answered(struct agent *a, uint16_t host, uint64_t volume, uint64_t slot)
{
	struct host_pace *h = &a->pace.hosts[host];

	if (!h->silent_ns || volume < h->has || volume > h->asked)
		return;
	h->has = volume;
	h->has_slot = MAX(h->has_slot, slot);
	h->silent_ns = volume < h->asked ? a->now_ns : 0;
	a->pace.look = a->pace.waits;
}

/* ---- waiting ---- */

static bool is_behind(const struct agent *a, uint16_t host)
{
	const struct host_pace *h = &a->pace.hosts[host];
	bool has_stopped = a->now_ns - h->silent_ns >= STOPPED_BEATS * a->config.heartbeat_ns;

	return h->silent_ns && a->feed.volume - h->has >= BEHIND_BYTES && !has_stopped;
}

/* A host behind a relay is at least as far behind as the relay. */
static bool most_are_behind(const struct agent *a)
{
	unsigned slow = 0, behind = 0;

	for (uint16_t host = 1; host < a->feed.hosts_end; host++) {
		uint16_t through = a->relays.hosts[host].through;

		slow += !through && is_behind(a, host);
		behind += is_behind(a, through ? through : host);
	}
	return slow > 1 && 2 * behind > a->feed.n_fed;
}

void pace_look(struct agent *a)
{
	struct pace *p = &a->pace;

	p->look = false;
	p->waits = most_are_behind(a);
	if (!p->waits || a->now_ns < p->log_ns)
		return;
	p->log_ns = a->now_ns + LOG_AGAIN_NS;
	agent_log(a, LOG_NOTICE,
		  "event=feed.slowed text=\"most observers cannot keep up with the commands, so the leader waits "
		  "for them. If that lasts, give their agents more processor time\"");
}

bool pace_allows_proposal(struct agent *a)
{
	struct pace *p = &a->pace;

	if (p->waits && a->now_ns >= p->propose_ns) {
		p->propose_ns = a->now_ns + a->config.heartbeat_ns / SLOTS_A_BEAT;
		p->look = true;
		return true;
	}
	if (p->look)
		pace_look(a);
	return !p->waits;
}

uint64_t pace_wake_at(const struct agent *a)
{
	return a->pace.waits && a->pace.propose_ns > a->now_ns && proposals_pending(a) ? a->pace.propose_ns : NEVER;
}
