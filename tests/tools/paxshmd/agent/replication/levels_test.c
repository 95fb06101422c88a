/* SPDX-License-Identifier: Apache-2.0 */
/* A cluster whose hosts run agents of different builds. */
#define HOSTS 4
#include "tests/tools/paxshmd/names_rig.h"
#include "tools/paxshmd/agent/internal.h"

static uint16_t silent_host; /* it announces nothing, and hears nothing of it */

static bool is_unknown(const struct frame *f)
{
	const unsigned char *bytes;
	size_t len;

	return (f->from == silent_host || f->to == silent_host) &&
	       wire_get_agent(f->bytes, f->len, &bytes, &len) == 0 && len && bytes[0] == MSG_LEVEL;
}

/* ---- hosts whose level is not known yet ---- */

/* The leader hears of it when a command about a name is under way. */
Test(levels, a_name_waits_until_the_leader_knows_every_level)
{
	ready(3, 64);
	uint16_t asker = leader() == 3 ? 1 : 3;
	uint32_t s = open_session(&hosts[asker], 1);
	struct ring_completion c;

	silent_host = (uint16_t)(6 - leader() - asker);
	is_lost = is_unknown;
	link_all(&hosts[silent_host]);
	request(&hosts[asker], s, wish(REQUEST_ACQUIRE, 0, "k", REQUEST_NAME));
	step(&hosts[asker], (struct agent_event){ .kind = AGENT_TURN }); /* before it hears that it may not */
	settle();
	pass(1500);
	cr_assert_not(answered(&hosts[asker], s, &c));
	acquire_and_release(&hosts[asker], open_session(&hosts[asker], 2), "k");
	cr_assert_eq(names_of(1)->table.agreed.rows_high, 0);
	is_lost = NULL;
	pass(1500);
	cr_assert(answered(&hosts[asker], s, &c));
	cr_assert_eq(c.result, 0);
	equal_tables();
}

/* The leader does not announce that a host has joined, so the asking host believes that it may use names. */
Test(levels, a_name_that_was_refused_is_granted_as_soon_as_the_leader_knows_every_level)
{
	ready(3, 64);
	uint16_t asker = leader() == 3 ? 1 : 3;
	uint32_t s = open_session(&hosts[asker], 1);
	struct ring_completion c;

	silent_host = (uint16_t)(6 - leader() - asker);
	is_lost = is_unknown;
	link_to(&hosts[silent_host], leader());
	request(&hosts[asker], s, wish(REQUEST_ACQUIRE, 0, "k", REQUEST_NAME));
	settle();
	cr_assert_not(answered(&hosts[asker], s, &c));
	is_lost = NULL;
	link_to(&hosts[silent_host], leader());
	settle();
	cr_assert(answered(&hosts[asker], s, &c));
}

Test(levels, the_leader_drops_a_host_that_announces_no_level_within_a_lease)
{
	ready(3, 64);
	struct host *leads = &hosts[leader()];
	unsigned lease_ms = (unsigned)(leads->config.host_lease_ns / NS_PER_MS);

	pass(2 * lease_ms);
	silent_host = leader() == 3 ? 1 : 3;
	is_lost = is_unknown;
	link_to(&hosts[silent_host], leader());
	const struct peer_level *peer = &leads->agent->levels.peer[silent_host];
	uint64_t linked_ns = peer->linked_ns;

	pass(lease_ms - 100);
	cr_assert_eq(peer->linked_ns, linked_ns);
	pass(1100);
	cr_assert_gt(peer->linked_ns, linked_ns, "the rig connects the two again");
}

/* ---- earlier releases ---- */

static void says_hello(uint8_t level)
{
	struct wire_hello hello = agent_hello(hosts[2].agent);

	hello.level = level;
	step(&hosts[1], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = 2 });
	step(&hosts[1], (struct agent_event){ .kind = AGENT_LINK_UP, .from = 2, .hello = &hello });
}

Test(levels, a_low_level_in_a_hello_is_no_reason_to_refuse_a_host)
{
	ready(3, 64);
	says_hello(LEVEL_EXPIRY); /* as release 0.4.0 does */
	pass(1000);
	cr_assert(hosts[1].agent->linked[2]);
	cr_assert_eq(hosts[1].refused, 0);
}

/* Returns a voter that now runs a build of that level. */
static struct host *ready_with_too_old_voter(uint32_t level)
{
	ready(3, 64);
	struct host *old = &hosts[leader() == 3 ? 2 : 3];

	old->config.levels_planted = level - LEVEL;
	restart(old);
	pass(100);
	return old;
}

Test(levels, an_agent_of_an_unsupported_release_is_refused_and_gets_no_lease)
{
	listen_for = "event=level.refused";
	struct host *old = ready_with_too_old_voter(LEVEL_OLDEST - 1);
	uint64_t deadline_ns = old->memory.tables->deadline_boot_ns;

	pass(3000);
	cr_assert_gt(old->heard, 0, "its log does not say why");
	cr_assert_gt(hosts[leader()].refused, 0, "nor does that of others");
	cr_assert_leq(old->memory.tables->deadline_boot_ns, deadline_ns);
}

/* It may still be linked to hosts of earlier releases. */
Test(levels, what_a_refused_voter_cannot_read_is_refused_and_the_log_names_that_voter)
{
	struct host *old = ready_with_too_old_voter(LEVEL_VOTERS), *h = &hosts[leader()];
	uint32_t s = open_session(h, 1);
	struct ring_completion held = acquire(h, s, "held"), c;
	struct ring_request requests[] = { wish(REQUEST_PERMIT, 0, "k", 0), wish(REQUEST_COUNT, 0, "k", 0),
					   wish(REQUEST_CONVERT, 0, "held", 0) };

	requests[0].mode = requests[2].mode = LOCK_MODE_PR;
	requests[0].limit = 2;
	requests[1].mode = 0;
	requests[1].addend = 1;
	requests[2].gate = held.gate;
	requests[2].gate_count = held.count;
	listen_for = old == &hosts[2] ? "event=level.missing host=2 " : "event=level.missing host=3 ";
	for (unsigned i = 0; i < ARRAY_LEN(requests); i++) {
		request(h, s, requests[i]);
		pass(5);
		cr_assert(answered(h, s, &c));
		cr_assert_eq(c.result, -EOPNOTSUPP, "request %u: %d", i, c.result);
	}
	cr_assert_eq(h->heard, 1);
	cr_assert_lt(tables_level(h->memory.tables), LEVEL_PERMITS);
}

/* ---- a later build, with one level more than this one ---- */

#define LATER (LEVEL + 1)

/* As applying a command of that level does it. */
static void apply_later(void)
{
	for (unsigned i = 1; i <= n_hosts; i++)
		tables_raise_level(hosts[i].memory.tables, NULL, LATER);
	pass(100);
}

/* The host begins anew, with another build. */
static void install(struct host *h, uint32_t later)
{
	const struct agent_limits *l = &h->config.limits;

	memset(h->memory.private, 0, agent_private_size(l));
	memset(h->memory.tables, 0, agent_tables_size(l));
	memset(h->memory.arena, 0, agent_arena_size(l));
	h->config.bootstrap = false;
	h->config.nonce += 100;
	h->config.levels_planted = later;
	restart(h);
	pass(3000);
}

Test(levels, what_is_later_can_be_used_when_the_last_host_was_upgraded)
{
	for (uint16_t i = 1; i <= 3; i++)
		hosts[i].config.levels_planted = i != 2;
	ready(3, 64);
	if (leader() != 2) {
		cr_assert_not(level_use(hosts[leader()].agent, LATER));
		cr_assert_eq(hosts[leader()].agent->levels.lacks, 2);
	}
	cr_assert_eq(level_known(hosts[leader() == 1 ? 3 : 1].agent, LATER), KNOWN_NO);
	install(&hosts[2], 1);
	for (uint16_t i = 1; i <= 3; i++)
		cr_assert_eq(level_known(hosts[i].agent, LATER), KNOWN_YES);
	cr_assert(level_use(hosts[leader()].agent, LATER));
	install(&hosts[leader() == 1 ? 3 : 1], 1);
	cr_assert_eq(hosts[2].memory.tables->quorum, 1);
}

static void loses(uint16_t host)
{
	hosts[host].up = false;
	lose_links(host);
	pass(3000);
}

Test(levels, an_older_observer_that_is_gone_does_not_count)
{
	for (uint16_t i = 1; i <= 3; i++)
		hosts[i].config.levels_planted = 1;
	n_voters = 3;
	ready(4, 64);
	cr_assert_eq(level_known(hosts[3].agent, LATER), KNOWN_NO);
	loses(4);
	cr_assert_eq(level_known(hosts[3].agent, LATER), KNOWN_YES);
}

Test(levels, an_older_voter_that_is_away_still_counts)
{
	hosts[1].config.levels_planted = hosts[3].config.levels_planted = 1;
	ready(3, 64);
	loses(2);
	cr_assert_eq(level_known(hosts[3].agent, LATER), KNOWN_NO);
}

Test(levels, a_host_can_go_back_until_something_later_was_used)
{
	uint16_t back;

	for (uint16_t i = 1; i <= 3; i++)
		hosts[i].config.levels_planted = 1;
	ready(3, 64);
	back = leader() == 3 ? 2 : 3;
	install(&hosts[back], 0);
	acquire_and_release(&hosts[back], open_session(&hosts[back], 1), "k");

	install(&hosts[back], 1);
	apply_later();
	listen_for = "event=level.refused";
	install(&hosts[back], 0);
	cr_assert_gt(hosts[back].heard, 0, "its log does not say why");
	cr_assert_gt(hosts[leader()].refused, 0, "nor does that of others");
	cr_assert_eq(hosts[back].memory.tables->agreed.applied, 0, "it read what it cannot know");
	acquire_and_release(&hosts[leader()], open_session(&hosts[leader()], 1), "k");
}

/* The keeper then begins with new state. */
Test(levels, an_agent_does_not_go_on_with_tables_that_it_cannot_know)
{
	const char *why = NULL;

	hosts[1].config.levels_planted = 1;
	ready(1, 64);
	apply_later();
	agent_free(hosts[1].agent);
	hosts[1].config.levels_planted = 0;
	cr_assert_eq(agent_new(&hosts[1].agent, &hosts[1].config, &hosts[1].memory, now_ns, &why), -EPROTO);
	cr_assert(strstr(why, "too old"));
	hosts[1].config.levels_planted = 1;
	start_agent(&hosts[1]);
}
