/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay_duty: what an observer does when the leader asks it to pass slots or a snapshot on to other observers.
 *
 * Each request names its hosts and slots, so a relay has no role to take up or to end. It sends from its own log and
 * tables, as it would in answer to a FETCH of that host.
 */
#include "tools/paxshmd/agent/internal.h"

static bool is_other_host(const struct agent *a, uint16_t host)
{
	return host && host < HOSTS_MAX && host != a->config.self;
}

/* A relay that lacks the slots itself does not answer, so the leader chooses another relay. */
void receive_pass_on(struct agent *a, uint16_t from, struct reader *r)
{
	uint64_t volume = get_u64(r), slot = get_u64(r);

	if (!r->ok || reader_left(r) % 4 || reader_left(r) / 4 > RELAY_GROUP_MAX || slot > a->state.paxos->chosen)
		return;
	struct writer w = agent_frame_begin(a, MSG_PASSED);

	put_u64(&w, volume);
	put_u64(&w, slot);
	while (reader_left(r)) {
		uint16_t host = get_u16(r), slots = get_u16(r);

		if (!is_other_host(a, host) || slots > slot)
			return;
		if (!a->linked[host] || slots)
			observer_link_wanted(a, host);
		if (a->linked[host] && slots)
			feed_pass_on(a, host, slot - slots, slot);
		put_u16(&w, host);
		put_u8(&w, a->linked[host]);
	}
	agent_frame_send(a, from, &w);
}

void receive_pass_snapshot(struct agent *a, struct reader *r)
{
	uint16_t host = get_u16(r);

	if (!reader_done(r) || !is_other_host(a, host))
		return;
	observer_link_wanted(a, host);
	snapshot_send_wanted(a, host); /* it begins when the link is up */
}
