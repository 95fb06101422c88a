/* SPDX-License-Identifier: Apache-2.0 */
/* Tests partitions whose sides have different lists of voters. At most one side may grant locks, and it must be the
 * legitimate one whenever that can be determined. */
#include "tools/paxshmd/io/peers/split_brain.h"

#include <criterion/criterion.h>

#include "lib/base/base.h"

static uint64_t now_ns = NS_PER_S, again_ns;

static struct cluster_settings list(unsigned n, uint16_t first)
{
	struct cluster_settings t = { .n_voters = (uint8_t)n, .rows = 1, .host_lease_ns = 10 * NS_PER_S };

	for (unsigned i = 0; i < n; i++)
		t.voters[i] = (uint16_t)(first + i);
	return t;
}

static struct cluster_settings said(struct cluster_settings t, unsigned agreed, bool serves)
{
	t.agreed = (uint8_t)agreed;
	t.serves = serves;
	return t;
}

static const struct split_brain_past founding = { .bootstrap = true }, lives = { .served = true }, fresh = { 0 };

static struct split_brain start(struct cluster_settings ours, uint16_t self, struct split_brain_past past)
{
	struct split_brain r;

	split_brain_start(&r, &ours, self, past, now_ns);
	return r;
}

static enum grants_paused look(struct split_brain *r)
{
	return split_brain_decide(r, now_ns, &again_ns);
}

static void hear(struct split_brain *r, uint16_t host, struct cluster_settings theirs)
{
	split_brain_link_refused(r, host, &theirs);
}

/* ---- without a rival side ---- */

Test(split_brain, a_cluster_that_lives_goes_on_at_once)
{
	struct split_brain r = start(list(3, 1), 2, lives);

	cr_expect_eq(look(&r), GRANTS_ALLOWED);
	cr_expect_eq(again_ns, NEVER);
	cr_expect_eq(r.ours.agreed, 3);
	cr_expect(r.ours.serves);
}

Test(split_brain, a_host_that_joins_a_cluster_waits_for_nobody)
{
	struct split_brain r = start(list(3, 1), 2, fresh), observer = start(list(3, 1), 9, fresh);

	cr_expect_eq(look(&r), GRANTS_ALLOWED);
	cr_expect_eq(r.ours.agreed, 1);
	cr_expect_eq(look(&observer), GRANTS_ALLOWED);
	cr_expect_eq(observer.ours.agreed, 0);
}

Test(split_brain, founders_begin_when_each_voter_was_looked_for)
{
	struct split_brain r = start(list(3, 1), 2, founding);

	cr_expect_eq(look(&r), GRANTS_PAUSED);
	cr_expect_not(r.ours.serves);
	split_brain_link_up(&r, 3);
	cr_expect_eq(look(&r), GRANTS_PAUSED, "host 1 may have another list");
	split_brain_unreachable(&r, 1);
	cr_expect_eq(look(&r), GRANTS_ALLOWED);

	r = start(list(3, 1), 2, founding);
	cr_expect_eq(look(&r), GRANTS_PAUSED);
	now_ns = again_ns;
	cr_expect_eq(look(&r), GRANTS_ALLOWED, "one that does not answer is not waited for for ever");
}

Test(split_brain, founders_look_for_the_observers_too)
{
	struct split_brain r = start(list(3, 1), 2, founding);

	split_brain_link_up(&r, 1);
	split_brain_link_up(&r, 3);
	r.observers_unheard = 1;
	cr_expect_eq(look(&r), GRANTS_PAUSED);
	cr_expect_neq(again_ns, NEVER);
	r.observers_unheard = 0;
	cr_expect_eq(look(&r), GRANTS_ALLOWED);
}

Test(split_brain, a_founder_alone_in_its_list_listens_for_a_moment)
{
	struct split_brain r = start(list(1, 1), 1, founding);

	cr_expect_eq(look(&r), GRANTS_PAUSED);
	cr_expect_leq(again_ns, now_ns + NS_PER_S);
	now_ns = again_ns;
	cr_expect_eq(look(&r), GRANTS_ALLOWED);
}

/* ---- with a rival side ---- */

Test(split_brain, one_host_gives_way_to_several_whoever_came_first)
{
	struct split_brain r = start(list(1, 1), 1, founding);

	now_ns += NS_PER_S;
	cr_expect_eq(look(&r), GRANTS_ALLOWED);
	hear(&r, 2, said(list(3, 1), 1, false));
	cr_expect_eq(look(&r), GRANTS_ALLOWED, "host 2 has no majority, so it gives no locks");
	hear(&r, 2, said(list(3, 1), 2, false));
	cr_expect_eq(look(&r), GRANTS_REFUSED);
	cr_expect_eq(r.winner.host, 2);
	cr_expect_eq(r.ours.agreed, 0, "so it stops nobody");
	now_ns += 3600 * NS_PER_S;
	hear(&r, 2, said(list(3, 1), 1, false)); /* host 2's agent has restarted */
	cr_expect_eq(look(&r), GRANTS_REFUSED, "until it is resolved");
	split_brain_link_up(&r, 2);
	cr_expect_eq(look(&r), GRANTS_ALLOWED);
}

Test(split_brain, several_begin_when_what_a_single_one_gave_has_ended)
{
	struct split_brain r = start(list(3, 1), 2, founding);

	hear(&r, 1, said(list(1, 1), 1, true));
	cr_expect_eq(look(&r), GRANTS_PAUSED, "alone we have no majority yet");
	now_ns = again_ns;
	cr_expect_eq(look(&r), GRANTS_REFUSED, "and none has come");
	split_brain_link_up(&r, 3);
	cr_expect_eq(look(&r), GRANTS_PAUSED);
	cr_expect_geq(again_ns, now_ns + r.ours.host_lease_ns);
	cr_expect_eq(r.ours.agreed, 2, "which host 1 must hear");
	now_ns = again_ns;
	cr_expect_eq(look(&r), GRANTS_ALLOWED);
}

Test(split_brain, one_host_with_a_broken_file_stops_no_majority)
{
	struct split_brain r = start(list(3, 1), 2, lives);

	hear(&r, 1, said(list(1, 1), 1, true));
	cr_expect_eq(look(&r), GRANTS_ALLOWED);
	hear(&r, 1, said(list(7, 1), 7, true)); /* host 1 now claims seven voters, which must not count */
	cr_expect_eq(look(&r), GRANTS_ALLOWED);
	for (uint16_t host = 20; host < 60; host++)
		hear(&r, host, said(list(1, host), 1, true));
	cr_expect_eq(look(&r), GRANTS_ALLOWED, "nor many that each have another one");

	/* A cluster of one voter keeps granting, although another host believes that there are three. */
	r = start(list(1, 1), 1, lives);
	hear(&r, 2, said(list(3, 1), 1, false));
	cr_expect_eq(look(&r), GRANTS_ALLOWED);
}

Test(split_brain, founders_beside_a_living_majority_stop_though_they_are_more)
{
	struct split_brain old = start(list(3, 1), 1, lives), new = start(list(5, 1), 4, founding);

	for (uint16_t host = 3; host <= 5; host++) {
		hear(&old, host, said(list(5, 1), 3, false));
		split_brain_link_up(&new, host);
	}
	hear(&new, 1, said(list(3, 1), 2, true));
	hear(&new, 2, said(list(3, 1), 2, true));
	cr_expect_eq(look(&old), GRANTS_ALLOWED);
	cr_expect_eq(look(&new), GRANTS_REFUSED);
}

Test(split_brain, founders_believe_one_host_that_tells_of_a_living_majority)
{
	struct split_brain r = start(list(3, 5), 5, founding);

	split_brain_link_up(&r, 6);
	split_brain_link_up(&r, 7);
	hear(&r, 4, said(list(3, 1), 3, true));
	cr_expect_eq(look(&r), GRANTS_REFUSED);
}

/* Of two otherwise equal sides, exactly one stops granting, whatever their lists of voters are. */
Test(split_brain, both_sides_decide_alike)
{
	for (uint16_t i = 1; i < 200; i++) {
		struct split_brain a = start(list(3, i), i, lives),
				   b = start(list(3, (uint16_t)(i + 1)), (uint16_t)(i + 3), lives);

		hear(&a, i + 3, said(b.ours, 3, true));
		hear(&a, i + 2, said(b.ours, 3, true));
		hear(&b, i, said(a.ours, 2, true));
		hear(&b, i + 1, said(a.ours, 2, true));
		a.agree = b.agree = 3;
		cr_expect_neq(look(&a) == GRANTS_REFUSED, look(&b) == GRANTS_REFUSED, "lists from %u", i);
	}
}

Test(split_brain, an_agent_after_one_that_had_to_stop_looks_first)
{
	struct split_brain r = start(list(1, 1), 1, (struct split_brain_past){ .served = true, .stopped = true });

	cr_expect_eq(look(&r), GRANTS_PAUSED);
	hear(&r, 2, said(list(3, 1), 2, true));
	cr_expect_eq(look(&r), GRANTS_REFUSED);

	r = start(list(1, 1), 1, (struct split_brain_past){ .served = true, .stopped = true });
	cr_expect_eq(look(&r), GRANTS_PAUSED);
	now_ns = again_ns;
	cr_expect_eq(look(&r), GRANTS_ALLOWED, "they are gone");
}
