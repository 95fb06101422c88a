/* SPDX-License-Identifier: Apache-2.0 */
/* routed_frame: small frames to any host: directly, or through the leader, to which every host is linked. */
#include "tools/paxshmd/agent/internal.h"

#define HOPS_MAX 2u
#define FRAME_MAX 8192u /* bytes behind hops, to and from */

struct writer routed_frame_begin(struct agent *a, enum agent_frame_kind kind, uint16_t to)
{
	struct writer w = agent_frame_begin(a, kind);

	put_u8(&w, HOPS_MAX);
	put_u16(&w, to);
	put_u16(&w, a->config.self);
	return w;
}

void routed_frame_send(struct agent *a, uint16_t to, const struct writer *w)
{
	uint16_t leader = a->paxos.leader;

	if (a->linked[to])
		agent_frame_send(a, to, w);
	else if (leader && leader != a->config.self && a->linked[leader])
		agent_frame_send(a, leader, w);
}

uint16_t routed_frame_receive(struct agent *a, enum agent_frame_kind kind, struct reader *r)
{
	struct reader whole = *r;
	uint8_t hops = get_u8(r);
	uint16_t to = get_u16(r);
	uint16_t origin = get_u16(r);

	if (!r->ok || to == 0 || to >= HOSTS_MAX || origin == 0 || origin >= HOSTS_MAX || hops == 0 ||
	    reader_left(r) > FRAME_MAX)
		return 0;
	if (to == a->config.self)
		return origin;
	struct writer w = agent_frame_begin(a, kind);

	put_u8(&w, hops - 1);
	put_bytes(&w, whole.bytes + whole.at + 1, whole.len - whole.at - 1);
	if (hops > 1)
		routed_frame_send(a, to, &w);
	return 0;
}
