/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim.h"

void recalls_sent(struct sim *s, uint16_t leader, const struct agent_action *send)
{
	struct reader r = reader_on((const unsigned char *)send->bytes + WIRE_HEADER + 1, send->len - WIRE_HEADER - 1);
	struct command c;

	CHECK(s, command_decode(&r, &c) && c.kind == COMMAND_ACQUIRE, "a RECALL contains no ACQUIRE");
	s->key[sim_key(s, c.key, c.key_len)].recalled[c.host] = c.number;
	fault_recalled(s, leader, send->to, c.host);
}

static enum mark outcome(const struct sim *s, const struct key *k, const struct command *release)
{
	uint16_t asker = release->release.next;

	if (reference_alive(s, asker) != release->release.next_incarnation)
		return MARK_RECALL_ASKER_DEAD;
	if (s->reference.host[asker].last_number < k->recalled[asker])
		return MARK_RECALL_LOST;
	for (unsigned i = 0; i < k->lock.n_queue; i++)
		if (k->lock.queue[i].host == asker)
			return i ? MARK_RECALL_OVERTAKEN : MARK_RECALL_SERVED;
	return MARK_RECALL_CANCELLED;
}

void recalls_released(struct sim *s, struct key *k, const struct command *release)
{
	if (k->recalled[release->release.next])
		sim_mark(s, outcome(s, k, release));
	memset(k->recalled, 0, sizeof(k->recalled));
}
