/* SPDX-License-Identifier: Apache-2.0 */
/*
 * route: frames to any host. Most observers have no link to each other, but every host has one to the leader. So a
 * FRAME_ROUTED frame goes directly or through the leader, and begins with its route:
 *
 *	hops 1 | to 2 | from 2
 *
 * A host in between forwards a frame only to `to` itself, so no frame circles while the leader changes.
 */
#include "tools/paxshmd/agent/internal.h"

#define HOPS_MAX 2u
#define HOPS_UNTRUSTED 0x80u /* a flag beside the hops */
#define FIELDS_MAX 8192u     /* the most bytes that may follow the route */

static_assert(sizeof(struct stored_message) + 512 <= FIELDS_MAX, "a message fits, with its address");

static struct writer begin(struct agent *a, enum agent_frame_kind kind, uint8_t hops, uint16_t to, uint16_t from)
{
	struct writer w = agent_frame_begin(a, kind);

	ASSERT(frame_flags(kind) & FRAME_ROUTED);
	put_u8(&w, hops);
	put_u16(&w, to);
	put_u16(&w, from);
	return w;
}

struct writer route_begin(struct agent *a, enum agent_frame_kind kind, uint16_t to)
{
	return begin(a, kind, HOPS_MAX, to, a->config.self);
}

struct writer route_begin_as(struct agent *a, enum agent_frame_kind kind, uint16_t to, uint16_t from)
{
	return begin(a, kind, HOPS_MAX, to, from);
}

uint16_t route_by_leader(const struct agent *a)
{
	uint16_t leader = a->paxos.leader;

	return leader && leader != a->config.self && a->linked[leader] ? leader : 0;
}

void route_send(struct agent *a, uint16_t to, const struct writer *w)
{
	uint16_t link = a->linked[to] ? to : route_by_leader(a);

	if (link)
		agent_frame_send(a, link, w);
}

bool route_read(struct reader *r, uint16_t link, struct route *ret)
{
	uint8_t first = get_u8(r), hops = first & (uint8_t)~HOPS_UNTRUSTED;
	uint16_t to = get_u16(r), from = get_u16(r);

	if (!r->ok || !hops || !to || to >= HOSTS_MAX || !from || from >= HOSTS_MAX || reader_left(r) > FIELDS_MAX)
		return false;
	*ret = (struct route){ .link = link, .to = to, .from = from, .hops = hops };
	ret->trusted = !(first & HOPS_UNTRUSTED);
	return true;
}

bool route_forward(struct agent *a, enum agent_frame_kind kind, const struct route *route, const struct reader *r)
{
	if (route->hops <= 1 || !a->linked[route->to])
		return false;
	uint8_t hops = (uint8_t)((route->hops - 1u) | (route->trusted ? 0 : HOPS_UNTRUSTED));
	struct writer w = begin(a, kind, hops, route->to, route->from);

	put_bytes(&w, r->bytes + r->at, reader_left(r));
	agent_frame_send(a, route->to, &w);
	return true;
}
