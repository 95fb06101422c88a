/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/storm/fault_internal.h"

#include "lib/base/base.h"

bool fault_links_dropped(struct injection *inj)
{
	return cut_has_dropped(&inj->cut, inj->drops_from, inj->drops_to);
}

void fault_links_heal(struct storm *s, struct injection *inj)
{
	(void)s;
	inj->dropped = cut_end();
}

bool fault_cut_now(struct storm *s, struct injection *inj, unsigned drops_from, unsigned drops_to)
{
	inj->drops_from = drops_from;
	inj->drops_to = drops_to;
	fault_now_begins(s, inj);
	cut_begin(&inj->cut);
	return true;
}

bool fault_isolate(struct storm *s, struct injection *inj)
{
	fault_set_victim(s, inj, fault_some_host(s));
	cut_between(&inj->cut, inj->affected);
	return fault_cut_now(s, inj, inj->affected, inj->affected);
}

bool fault_deafen(struct storm *s, struct injection *inj)
{
	fault_set_victim(s, inj, fault_some_host(s));
	cut_deaf(&inj->cut, inj->victim);
	return fault_cut_now(s, inj, 0, inj->affected);
}

bool fault_mute(struct storm *s, struct injection *inj)
{
	fault_set_victim(s, inj, fault_some_host(s));
	cut_mute(&inj->cut, inj->victim);
	return fault_cut_now(s, inj, inj->affected, 0);
}

/* Cuts the link between the leader and one follower. Both still reach all other hosts. */
bool fault_part_leader_and_one(struct storm *s, struct injection *inj)
{
	unsigned others = s->voting & ~(1u << s->leader);

	if (!s->leader || !others)
		return false;
	inj->victim = fault_one_of(s, others);
	inj->affected = 1u << inj->victim;
	cut_both(&inj->cut, s->leader, inj->victim);
	return fault_cut_now(s, inj, inj->affected, inj->affected);
}

/* Splits the cluster into a side with a majority of the voters, and a side without. */
bool fault_halve(struct storm *s, struct injection *inj)
{
	unsigned majority = 0, needed = rig->plan.voters / 2 + 1;

	if (fault_members(s->voting) < needed)
		return false;
	while (fault_members(majority) < needed)
		majority |= 1u << fault_one_of(s, s->voting & ~majority);
	for (unsigned n = rig->plan.voters + 1; n <= rig->n; n++)
		majority |= fault_up_to(s, 1) ? 1u << n : 0;
	inj->affected = fault_all() & ~majority;
	inj->leader = s->leader && (inj->affected >> s->leader & 1);
	cut_between(&inj->cut, inj->affected);
	return fault_cut_now(s, inj, majority, inj->affected);
}

/* Splits the cluster into two halves that both reach one voter, the hub. Only the hub is certain to reach a leader. */
bool fault_bridge(struct storm *s, struct injection *inj)
{
	unsigned hub = fault_one_of(s, s->voting), left = 0;

	for (unsigned n = 1; n <= rig->n; n++)
		if (n != hub && fault_up_to(s, 1))
			left |= 1u << n;
	unsigned right = fault_all() & ~left & ~(1u << hub);
	if (!left || !right)
		return false;
	inj->victim = hub;
	for (unsigned x = 1; x <= rig->n; x++)
		for (unsigned y = 1; y <= rig->n; y++)
			if ((left >> x & 1) && (right >> y & 1))
				cut_both(&inj->cut, x, y);
	inj->affected = left | right;
	return fault_cut_now(s, inj, left, right);
}

bool fault_lose_some(struct storm *s, struct injection *inj)
{
	inj->victim = fault_some_host(s);
	inj->affected = 1u << inj->victim;
	cut_between(&inj->cut, inj->affected);
	inj->cut.percent = 10 + (unsigned)fault_up_to(s, 30);
	return fault_cut_now(s, inj, inj->affected, inj->affected);
}
