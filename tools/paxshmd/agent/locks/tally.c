/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tally: counts the acquires of each key for agent_config.count_acquires, at no cost to programs.
 *
 * A gate's count rises by 1 with each new owner. Between the moment at which the agent gives a gate away and the one at
 * which it owns the gate again, all owners but the last are programs. Nothing here is kept for the next agent.
 */
#include "tools/paxshmd/agent/internal.h"

void tally_add(const struct agent *a, uint32_t i, uint32_t acquires)
{
	const struct host_lock *l = &a->state.locks[i];

	if (a->config.count_acquires && acquires && l->key_len && !l->name)
		a->config.count_acquires(a->config.context, l->key, l->key_len, acquires);
}

void tally_gate(struct agent *a, uint32_t i)
{
	struct gate_tally *t = &a->tally[i];

	if (!a->config.count_acquires || !t->given)
		return;
	uint64_t word = gate_word_of(a, i);
	uint32_t owners = gate_count(word) - t->count;

	t->given = gate_owner(word) != GATE_AGENT;
	t->count = gate_count(word);
	tally_add(a, i, t->given || !owners ? owners : owners - 1);
}

void tally_give(struct agent *a, uint32_t i)
{
	if (!a->config.count_acquires)
		return;
	tally_gate(a, i);
	a->tally[i] = (struct gate_tally){ .count = gate_count(gate_word_of(a, i)), .given = true };
}
