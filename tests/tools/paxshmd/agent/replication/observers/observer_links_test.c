/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that observers which often hand a lock to each other open a direct link, within a budget, and close it. */
#define HOSTS 24
#include "tests/tools/paxshmd/agent_rig.h"
#include "tools/paxshmd/frames.h"

#define FIRST_OBSERVER 4
#define VOTER_BITS 0xeu
#define OFTEN 16       /* hand-offs in one period that justify a link */
#define PERIOD_MS 2000 /* two host leases */

enum { A = FIRST_OBSERVER, B };

static const char key[] = "/scratch/project-4711/climate/ensemble-03/output/2031/restart/catalogue.index.lock";

static uint32_t sessions[HOSTS + 1];
static uint16_t holder;
static struct ring_completion grant;
static unsigned sent[256]; /* frames that observers have sent, by kind */
static int lost_kind;

static bool count_frame(const struct frame *f)
{
	if (wire_type_of(f->bytes) != WIRE_AGENT || f->from < FIRST_OBSERVER)
		return false;
	sent[f->bytes[WIRE_HEADER]]++;
	return f->bytes[WIRE_HEADER] == lost_kind;
}

/* Creates three voters and these observers. The observer A holds the lock. */
static void begin(unsigned observers)
{
	n_voters = 3;
	observers_link_on_demand = true;
	ready(n_voters + observers, 64);
	for (unsigned host = 1; host <= n_hosts; host++)
		sessions[host] = open_session(&hosts[host], host);
	holder = A;
	grant = acquire(&hosts[A], sessions[A], key);
	is_lost = count_frame;
}

static void hand_to(uint16_t next)
{
	uint64_t token = grant.token;

	request(&hosts[next], sessions[next], make_request(REQUEST_ACQUIRE, 0, key, 0));
	settle();
	release(&hosts[holder], sessions[holder], &grant);
	cr_assert(answered(&hosts[next], sessions[next], &grant));
	cr_assert_eq(grant.result, 0);
	cr_assert_gt(grant.token, token);
	holder = next;
}

/* Hands the lock from host A to the other host and back, `times` times. */
static void take_turns(uint16_t other, unsigned times)
{
	while (times--) {
		hand_to(other);
		hand_to(A);
	}
}

static bool is_linked(uint16_t host, uint16_t other)
{
	return hosts[host].links >> other & 1;
}

static unsigned links_of(uint16_t host)
{
	return (unsigned)__builtin_popcount(hosts[host].links & ~VOTER_BITS);
}

static unsigned all_attempts(void)
{
	unsigned n = 0;

	for (unsigned host = 1; host <= n_hosts; host++)
		n += hosts[host].link_attempts;
	return n;
}

Test(observer_links, frequent_handoffs_get_a_link_and_use_it)
{
	begin(2);
	take_turns(B, OFTEN - 1);
	cr_assert_not(is_linked(A, B));
	take_turns(B, 1);
	cr_assert(is_linked(A, B));
	memset(sent, 0, sizeof(sent));
	take_turns(B, 10);
	cr_assert_eq(sent[MSG_HANDOFF], 20);
	cr_assert_eq(sent[MSG_HANDOFF_ROUTED], 0);
	cr_assert_eq(all_attempts(), 1);
}

Test(observer_links, rare_handoffs_get_none)
{
	begin(2);
	for (unsigned period = 0; period < 4; period++) {
		take_turns(B, OFTEN / 2 - 1);
		pass(PERIOD_MS);
	}
	cr_assert_eq(sent[MSG_LINK_WANTED], 0);
}

Test(observer_links, a_link_stays_while_it_is_used_and_no_longer)
{
	begin(2);
	take_turns(B, OFTEN);
	for (unsigned period = 0; period < 4; period++) {
		pass(PERIOD_MS / 2);
		take_turns(B, 2);
		pass(PERIOD_MS / 2);
		take_turns(B, 2);
		cr_assert(is_linked(A, B));
	}
	cr_assert_eq(all_attempts(), 1);
	pass(2 * PERIOD_MS + 100);
	cr_assert_not(is_linked(A, B));
	take_turns(B, OFTEN);
	cr_assert(is_linked(A, B));
}

Test(observer_links, handoffs_in_one_direction_keep_the_link_at_both_ends)
{
	begin(2);
	take_turns(B, OFTEN);
	for (unsigned i = 0; i < 30; i++) {
		hand_to(B);
		hand_to(leader());
		hand_to(A);
		pass(PERIOD_MS / 10);
		cr_assert(is_linked(A, B));
	}
}

/* ---- the budget ---- */

/* Each of the others hands the lock to A, which hands it to a voter. */
Test(observer_links, a_host_that_all_want_connects_only_to_its_budget)
{
	begin(HOSTS - 3);
	for (unsigned turn = 0; turn < 2 * OFTEN; turn++)
		for (uint16_t host = B; host <= HOSTS; host++) {
			hand_to(leader());
			hand_to(host);
			hand_to(A);
		}
	cr_assert_eq(sent[MSG_LINK_WANTED], HOSTS - A);
	cr_assert_eq(links_of(A), HANDOFF_LINKS_MAX);
	cr_assert_eq(all_attempts(), HANDOFF_LINKS_MAX);
}

Test(observer_links, a_host_that_wants_all_asks_only_for_its_budget)
{
	begin(HOSTS - 3);
	for (unsigned turn = 0; turn < 2 * OFTEN; turn++)
		for (uint16_t host = B; host <= HOSTS; host++) {
			hand_to(host);
			hand_to(leader());
			hand_to(A);
		}
	cr_assert_eq(sent[MSG_LINK_WANTED], HANDOFF_LINKS_MAX);
	cr_assert_eq(links_of(A), HANDOFF_LINKS_MAX);
}

Test(observer_links, contenders_in_changing_order_close_no_link_for_another)
{
	unsigned ends = 0, full = 0;

	begin(HOSTS - 3);
	for (uint64_t turn = 0; turn < 9000; turn++) {
		uint16_t next = (uint16_t)(A + hash_mix(turn) % (HOSTS - 3));

		if (next != holder)
			hand_to(next);
	}
	for (uint16_t host = A; host <= HOSTS; host++) {
		cr_assert_leq(links_of(host), HANDOFF_LINKS_MAX);
		ends += links_of(host);
		full += links_of(host) == HANDOFF_LINKS_MAX;
	}
	cr_assert_gt(full, 0);
	cr_assert_eq(2 * all_attempts(), ends);
}

static struct agent_actions receive_frame(uint16_t link, const unsigned char *body, size_t len)
{
	unsigned char frame[64];
	int frame_len = wire_put_agent(frame, sizeof(frame), body, len);
	struct agent_event e = {
		.kind = AGENT_FRAME, .now_ns = now_ns, .from = link, .bytes = frame, .len = (size_t)frame_len
	};

	return agent_step(hosts[A].agent, &e);
}

/* Forges requests for a link to A from all unused host ids. Returns how many connections A attempts. */
static unsigned strangers_ask(void)
{
	unsigned attempts = 0;

	for (uint16_t from = HOSTS + 1; from < HOSTS_MAX; from++) {
		unsigned char body[8];
		struct writer w = writer_on(body, sizeof(body));

		put_u8(&w, MSG_LINK_WANTED);
		put_u8(&w, 1);
		put_u16(&w, A);
		put_u16(&w, from);
		struct agent_actions actions = receive_frame(leader(), body, w.len);

		for (unsigned i = 0; i < actions.n; i++)
			attempts += actions.at[i].kind == ACTION_LINK;
	}
	return attempts;
}

Test(observer_links, places_are_free_again_after_a_thousand_hosts_asked_ten_times)
{
	begin(2);
	for (unsigned times = 0; times < 10; times++) {
		cr_assert_eq(strangers_ask(), HANDOFF_LINKS_MAX);
		pass(2 * PERIOD_MS + 100);
	}
	take_turns(B, OFTEN);
	cr_assert(is_linked(A, B));
}

Test(observer_links, a_link_that_comes_late_needs_a_place_too)
{
	firewall = ~0u;
	begin(2);
	take_turns(B, OFTEN);
	cr_assert_eq(hosts[B].link_attempts, 1);
	pass(2 * PERIOD_MS + 100);
	cr_assert_eq(strangers_ask(), HANDOFF_LINKS_MAX);
	link_to(&hosts[B], A);
	pass(5);
	cr_assert_not(is_linked(A, B));
}

/* ---- links that cannot be made ---- */

static void take_turns_in_vain(unsigned periods)
{
	unsigned lines = hosts[A].lines + hosts[B].lines + hosts[leader()].lines;

	for (unsigned i = 0; i < 4 * periods; i++) {
		take_turns(B, 2 * OFTEN);
		pass(PERIOD_MS / 4);
	}
	cr_assert_eq(sent[MSG_HANDOFF_ROUTED], 4 * periods * 4 * OFTEN);
	cr_assert_geq(sent[MSG_LINK_WANTED], 2);
	cr_assert_leq(sent[MSG_LINK_WANTED], 2 * periods);
	cr_assert_eq(hosts[A].lines + hosts[B].lines + hosts[leader()].lines, lines);
}

Test(observer_links, behind_a_firewall_attempts_are_rare)
{
	firewall = ~0u;
	begin(2);
	take_turns_in_vain(5);
	cr_assert_leq(all_attempts(), sent[MSG_LINK_WANTED]);
}

Test(observer_links, no_host_connects_without_an_answer)
{
	lost_kind = MSG_LINK_WANTED;
	begin(2);
	take_turns_in_vain(5);
	cr_assert_eq(all_attempts(), 0);
}

/* ---- the feed ---- */

/* Observers A and B link for hand-offs. When host 7 returns, the leader chooses a relay, which must reuse that link. */
Test(observer_links, a_relay_takes_a_handoff_link_over_for_good)
{
	n_relay_group = 3;
	begin(4);
	for (unsigned voter = 1; voter <= n_voters; voter++)
		unlink_from(&hosts[voter], 7);
	hosts[7].up = false;
	pass(100);
	unlink_from(&hosts[A], B);
	unlink_from(&hosts[A], 6);
	pass(PERIOD_MS + 100);
	take_turns(B, OFTEN);
	cr_assert_eq(sent[MSG_LINK_MADE], 1);
	hosts[7].up = true;
	link_all(&hosts[7]);
	for (unsigned i = 0; i < 10; i++) {
		acquire_and_release(&hosts[1], sessions[1], key + 1);
		pass(100);
	}
	uint16_t relay = agent_relay_of(hosts[leader()].agent, A) + agent_relay_of(hosts[leader()].agent, B);

	cr_assert(relay == A || relay == B);
	pass(3 * PERIOD_MS);
	cr_assert(is_linked(A, B));
}
