/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duplicate_host: a connection says hello as a host that is linked already, with another agent state. Either that host
 * was rebooted and its link is dead, or two machines have one id. The newcomer gets no answer until the link has shown
 * which: the linked host is sent a probe, which a rebooted machine answers with a reset, and a running agent with a
 * frame.
 */
#include "net/link/internal.h"

#define CONTEST_MS 500u  /* for the answer to a probe; the newcomer waits for LINK_HELLO_MS */
#define CONTEST_TICKS 4u /* turns in which this agent could read the answer */

static struct connection *contested_link(const struct links *ls, const struct connection *c)
{
	struct connection *link = find_peer(ls, c->hello.from)->connection;

	return link && link != c && link->phase == UP && link->hello.nonce != c->hello.nonce ? link : NULL;
}

bool link_contest_begin(struct links *ls, struct connection *c, uint64_t now_ns)
{
	struct connection *link = ls->config.probe ? contested_link(ls, c) : NULL;

	if (!link || ls->config.is_registered(ls->context, &c->hello))
		return false;
	c->contest = (struct contest){ .until_ns = now_ns + CONTEST_MS * NS_PER_MS,
				       .tick = ls->ticks,
				       .frames = link->frames_in };
	c->deadline_ns = MAX(c->deadline_ns, now_ns + LINK_HELLO_MS * NS_PER_MS);
	ls->contested = true;
	ls->config.probe(ls->context, link->host);
	return true;
}

/*
 * Accepts or refuses the newcomer once the linked host has had time to answer. Returns the time of the next check, or
 * NEVER.
 */
static uint64_t decide(struct links *ls, struct connection *c, uint64_t now_ns)
{
	const struct connection *link = contested_link(ls, c);

	if (link && (now_ns < c->contest.until_ns || ls->ticks - c->contest.tick < CONTEST_TICKS))
		return MIN(c->contest.until_ns, now_ns + CONTEST_MS / CONTEST_TICKS * NS_PER_MS);
	c->contest.until_ns = 0;
	if (link && link->frames_in != c->contest.frames)
		link_refuse_duplicate(ls, c, link, now_ns);
	else
		link_welcome(ls, c, now_ns);
	return NEVER;
}

uint64_t link_contest_tick(struct links *ls, uint64_t now_ns)
{
	uint64_t next_ns = NEVER;

	for (uint32_t i = 0; ls->contested && i < ls->n_connections; i++) {
		struct connection *c = &ls->connections[i];
		uint64_t at_ns = is_pending(c) && c->contest.until_ns ? decide(ls, c, now_ns) : NEVER;

		next_ns = MIN(next_ns, at_ns);
	}
	ls->contested = next_ns != NEVER;
	return next_ns;
}
