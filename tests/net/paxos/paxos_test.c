/* SPDX-License-Identifier: Apache-2.0 */
/* paxos: tests what a step returns to its caller, and which messages it ignores. Then, with several cores, it tests how
 * soon a leader is elected and that the leader stays. */
#include <criterion/criterion.h>

#include "tests/net/paxos/core.h"

static struct core core;

static struct core *voter_of_three(void)
{
	struct paxos_config config = core_config(1, 3);

	core_start(&core, &config, NS_PER_S);
	return &core;
}

/* Asserts that the last message had no effect on the core. */
static void assert_unmoved(const struct core *c, uint64_t promised, const char *what)
{
	cr_assert_eq(c->memory->promised, promised, "%s", what);
	cr_assert_eq(c->memory->chosen, 0, "%s", what);
	cr_assert_str_eq(core_text(c, 1), "-", "%s", what);
	cr_assert_eq(c->out.n_sends, 0, "%s", what);
	cr_assert_eq(c->p.leader, 0, "%s", what);
}

Test(paxos, strangers_are_not_heard_where_only_voters_may_speak)
{
	struct core *c = voter_of_three();

	core_hear(c, 9, PREVOTE(BALLOT(5, 9), 0));
	assert_unmoved(c, 0, "prevote");
	core_hear(c, 9, PREPARE(BALLOT(5, 9), 0));
	assert_unmoved(c, 0, "prepare");
	core_hear(c, 9, ACCEPT(BALLOT(5, 9), 1, "a"));
	assert_unmoved(c, 0, "accept");
	core_hear(c, 9, BEAT(BALLOT(5, 9), 0));
	assert_unmoved(c, 0, "beat");
	core_hear(c, 9, ACCEPT(BALLOT(5, 2), 1, "a"));
	assert_unmoved(c, 0, "accept of a voter's ballot");
	core_hear(c, 9, MOVE(BALLOT(5, 9), 0, 1));
	assert_unmoved(c, 0, "move");
}

Test(paxos, strangers_are_not_counted)
{
	struct core *c = voter_of_three();

	core_win(c);
	core_hear(c, 9, ACCEPTED(c->p.ballot, 1));
	core_hear(c, 9, BEAT_ACK(c->p.ballot, c->now));
	core_hear(c, 9, REFUSED(c->p.ballot, BALLOT(50, 2), 0));
	cr_assert_eq(c->memory->chosen, 0);
	cr_assert_eq(c->p.role, PAXOS_LEADING);
}

Test(paxos, the_acceptance_of_a_removed_voter_no_longer_counts)
{
	static const uint16_t rest[] = { 1, 2, 3, 4 };
	struct paxos_config config = core_config(1, 5);
	struct core *c = &core;

	core_start(c, &config, NS_PER_S);
	core_lead(c);
	core_propose(c, "a");
	core_hear(c, 5, ACCEPTED(c->p.ballot, 2));
	core_step(c,
		  &(struct paxos_event){ .kind = PAXOS_EVENT_VOTERS, .now_ns = c->now, .voters = rest, .n_voters = 4 });
	core_hear(c, 2, ACCEPTED(c->p.ballot, 2));
	cr_assert_eq(c->memory->chosen, 1);
	core_hear(c, 3, ACCEPTED(c->p.ballot, 2));
	cr_assert_eq(c->memory->chosen, 2);
}

Test(paxos, a_ballot_is_believed_only_of_its_own_host)
{
	struct core *c = voter_of_three();

	core_hear(c, 3, PREPARE(BALLOT(5, 2), 0));
	assert_unmoved(c, 0, "prepare");
	core_hear(c, 3, ACCEPT(BALLOT(5, 2), 1, "a"));
	assert_unmoved(c, 0, "accept");
	core_hear(c, 3, BEAT(BALLOT(5, 2), 0));
	assert_unmoved(c, 0, "beat");
	core_hear(c, 3, MOVE(BALLOT(5, 2), 0, 1));
	assert_unmoved(c, 0, "move");
}

Test(paxos, nonsense_changes_nothing)
{
	struct core *c = voter_of_three();
	const uint64_t b = BALLOT(5, 2);
	struct paxos_entry entry = *ENTRY(1, b, "a");
	struct paxos_message m = { .kind = PAXOS_ACCEPT, .ballot = b, .n_entries = 1, .entries = &entry };

	core_hear(c, 2, (struct paxos_message){ .kind = 0, .ballot = b });
	assert_unmoved(c, 0, "kind 0");
	core_hear(c, 2, (struct paxos_message){ .kind = 200, .ballot = b });
	assert_unmoved(c, 0, "kind 200");
	core_hear(c, 2, (struct paxos_message){ .kind = PAXOS_ACCEPT, .ballot = b });
	assert_unmoved(c, 0, "no entry");
	core_hear(c, 2, (struct paxos_message){ .kind = PAXOS_BEAT, .ballot = b, .n_entries = 1, .entries = &entry });
	assert_unmoved(c, 0, "an entry too many");
	entry.len = c->config.value_max + 1;
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "value too long");
	entry = *ENTRY(0, b, "a");
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "slot 0");
	entry = *ENTRY(UINT64_MAX, b, "a");
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "the last slot there is");
	entry = *ENTRY(1, b, "a");
	entry.kind = 77;
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "kind of value");
	core_hear(c, 2, PREPARE(UINT64_MAX << 16 | 2, 0));
	assert_unmoved(c, 0, "a ballot that leaves no higher one");
	core_hear(c, 2, PREPARE(2, 0));
	assert_unmoved(c, 0, "election 0");
	entry = *ENTRY(1, b, "a");
	entry.kind = PAXOS_NOOP;
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "a NOOP that says something");
	entry.kind = PAXOS_LEADS;
	core_hear(c, 2, m);
	assert_unmoved(c, 0, "a LEADS without its ballot");
	core_hear(c, 2, LEARN(0, 1, "a", 1));
	assert_unmoved(c, 0, "a value without a ballot");
	core_hear(c, 1, ACCEPT(BALLOT(5, 1), 1, "a"));
	assert_unmoved(c, 0, "a message from this host itself");
}

Test(paxos, who_names_no_life_is_not_heard_where_one_counts)
{
	struct core *c = voter_of_three();
	const uint64_t b = BALLOT(5, 2);

	core_hear(c, 2, (struct paxos_message){ .kind = PAXOS_PREVOTE, .ballot = b });
	assert_unmoved(c, 0, "prevote");
	core_hear(c, 2, (struct paxos_message){ .kind = PAXOS_PREPARE, .ballot = b });
	assert_unmoved(c, 0, "prepare");
	core_hear(c, 2, (struct paxos_message){ .kind = PAXOS_BEAT, .ballot = b });
	assert_unmoved(c, 0, "beat");
}

Test(paxos, the_caller_is_told_when_to_come_again)
{
	struct core *c = voter_of_three();

	core_wait(c, 0);
	cr_assert_eq(c->out.wake_at_ns, c->p.election_at_ns);
	core_win(c);
	cr_assert_eq(c->out.wake_at_ns, c->now + CORE_HEARTBEAT);
}

Test(paxos, a_change_of_leader_or_of_its_ballot_is_told_once)
{
	struct core *c = voter_of_three();

	core_hear(c, 2, BEAT(BALLOT(3, 2), 0));
	cr_assert(c->out.leader_changed);
	core_hear(c, 2, BEAT(BALLOT(3, 2), 0));
	cr_assert_not(c->out.leader_changed);
	core_hear(c, 2, BEAT(BALLOT(4, 2), 0));
	cr_assert(c->out.leader_changed, "it is another nonce of that host: what it was told is lost");
	core_wait(c, 2 * CORE_LEASE);
	cr_assert(c->out.leader_changed);
	cr_assert_eq(c->p.leader, 0);
}

/* A restarted agent must not reuse its old ballot, in which it could propose other values for the same slots. */
Test(paxos, a_new_life_never_leads_in_an_old_ballot)
{
	struct core *c = voter_of_three();
	uint64_t ballot;

	core_lead(c);
	core_propose(c, "old");
	ballot = c->p.ballot;
	core_restart(c, true);
	cr_assert_eq(c->p.role, PAXOS_FOLLOWER);
	core_win(c);
	cr_assert_gt(c->p.ballot, ballot);
	cr_assert_str_eq(core_text(c, 2), "old", "what it had accepted is proposed again");
}

Test(paxos, who_has_left_answers_nobody_and_never_stands)
{
	struct core *c = voter_of_three();
	struct paxos_event leaves = { .kind = PAXOS_EVENT_LEAVES };

	core_lead(c);
	leaves.now_ns = c->now;
	core_step(c, &leaves);
	cr_assert_eq(c->p.role, PAXOS_FOLLOWER);
	core_wait(c, 100 * CORE_LEASE);
	cr_assert_eq(c->p.role, PAXOS_FOLLOWER);
	core_hear(c, 2, PREPARE(BALLOT(90, 2), 9));
	cr_assert_eq(c->out.n_sends, 0);
	core_hear(c, 2, BEAT(BALLOT(90, 2), c->memory->chosen));
	cr_assert_eq(core_times_said(c, PAXOS_BEAT_ACK), 0);
	cr_assert_eq(c->p.leader, 2, "it follows like an observer");
}

/* ---- several cores ---- */

/* These tests only cut links, in fixed patterns. The simulator (tests/sim) checks safety under all faults. */

#define VOTERS_MAX 7u
#define SEEDS 100u
#define LATENCY_NS (CORE_LEASE / 200)
#define CHANGES_MAX 2u /* leader changes that are allowed if the leader has bad links */

static struct core cores[VOTERS_MAX + 1]; /* by host id */
static uint16_t n_voters;
static bool is_cut[VOTERS_MAX + 1][VOTERS_MAX + 1]; /* [from][to] */
static uint64_t now_ns, dice;
static uint64_t last_ballot; /* the highest ballot in which a host has led */
static unsigned changes;     /* how often `last_ballot` has risen */

static struct packet {
	uint16_t from, to;
	struct paxos_message message;
	struct paxos_entry entries[4];
	unsigned char values[4][32];
} packets[4096];
static unsigned first_packet, end_packet;

static void post(uint16_t from, uint16_t to, const struct paxos_message *m)
{
	struct packet *p = &packets[end_packet++ % ARRAY_LEN(packets)];

	cr_assert_leq(end_packet - first_packet, ARRAY_LEN(packets));
	*p = (struct packet){ .from = from, .to = to, .message = *m };
	p->message.entries = p->entries;
	for (uint32_t i = 0; i < m->n_entries; i++) {
		p->entries[i] = m->entries[i];
		p->entries[i].bytes = memcpy(p->values[i], m->entries[i].bytes, m->entries[i].len);
	}
}

/* Queues the messages of this host's last step on the links that are not cut, and counts a new leader. */
static void stepped(uint16_t from)
{
	const struct core *c = &cores[from];

	for (const struct paxos_send *s = c->out.sends; s < c->out.sends + c->out.n_sends; s++)
		for (uint16_t to = 1; to <= n_voters; to++)
			if (to != from && !is_cut[from][to] &&
			    (s->to == to || s->to == PAXOS_TO_VOTERS || s->to == PAXOS_TO_ALL))
				post(from, to, &s->message);
	if (c->p.role == PAXOS_LEADING && c->p.ballot > last_ballot) {
		last_ballot = c->p.ballot;
		changes++;
	}
}

/* Advances time by one message delay, delivers the queued messages, and runs the timers that are due. */
static void tick(void)
{
	now_ns += LATENCY_NS;
	for (uint16_t host = 1; host <= n_voters; host++)
		cores[host].now = now_ns;
	for (unsigned end = end_packet; first_packet < end; first_packet++) {
		const struct packet *p = &packets[first_packet % ARRAY_LEN(packets)];

		core_hear(&cores[p->to], p->from, p->message);
		stepped(p->to);
	}
	for (uint16_t host = 1; host <= n_voters; host++) {
		if (now_ns < cores[host].out.wake_at_ns)
			continue;
		core_wait(&cores[host], 0);
		stepped(host);
	}
}

/* Returns the host that leads with a valid lease and can propose; 0: none. */
static uint16_t leader(void)
{
	for (uint16_t host = 1; host <= n_voters; host++)
		if (paxos_can_propose(&cores[host].p) && paxos_has_lease(&cores[host].p, now_ns))
			return host;
	return 0;
}

static void pass(uint64_t ns)
{
	for (uint64_t end_ns = now_ns + ns; now_ns < end_ns;)
		tick();
}

static unsigned below(unsigned n)
{
	ASSERT(n > 0);
	return (unsigned)(random_next(&dice) % n);
}

/* Starts a cluster, and runs it to a random moment between two heartbeats. Returns its leader. */
static uint16_t start(uint16_t voters, uint64_t seed)
{
	n_voters = voters;
	now_ns = NS_PER_S;
	dice = hash_mix(seed);
	last_ballot = first_packet = end_packet = 0;
	memset(is_cut, 0, sizeof(is_cut));
	for (uint16_t host = 1; host <= voters; host++) {
		struct paxos_config config = core_config(host, voters);

		config.log_slots = 128; /* so long that no host needs a snapshot */
		config.seed = random_next(&dice);
		core_release(&cores[host]);
		core_start(&cores[host], &config, now_ns);
	}
	pass(4 * CORE_LEASE + below(CORE_LEASE));
	cr_assert(leader(), "seed %lu: no leader among %u voters", seed, voters);
	changes = 0;
	return leader();
}

/* Runs for thirty leases, with proposals. Returns the leader at the end. */
static uint16_t watch(void)
{
	for (unsigned i = 0; i < 90; i++) {
		uint16_t host = leader();

		if (host) {
			core_propose(&cores[host], "value");
			stepped(host);
		}
		pass(CORE_LEASE / 3);
	}
	return leader();
}

static void cut(uint16_t host, bool inward, bool outward)
{
	for (uint16_t other = 1; other <= n_voters; other++) {
		is_cut[other][host] |= inward;
		is_cut[host][other] |= outward;
	}
}

static uint16_t other_than(uint16_t host)
{
	return (uint16_t)((host + below(n_voters - 1u)) % n_voters + 1);
}

/* ---- a leader is elected soon ---- */

/* Cuts the leader off, and times the failover over many seeds. In tenths of a lease, 99 % of the failovers may take at
 * most `usual`, and all at most `most`. */
static void expect_failover(uint16_t voters, bool is_heard, uint64_t usual, uint64_t most)
{
	unsigned slow = 0;

	for (uint64_t seed = 1; seed <= 5 * SEEDS; seed++) {
		uint16_t old = start(voters, seed);
		uint64_t since_ns = is_heard ? now_ns : cores[old].p.last_beat_ns;

		cut(old, true, !is_heard);
		while (!leader() || leader() == old) {
			tick();
			cr_assert_leq(now_ns - since_ns, most * CORE_LEASE / 10, "seed %lu, %u voters", seed, voters);
		}
		slow += now_ns - since_ns > usual * CORE_LEASE / 10;
	}
	cr_expect_leq(slow, 5 * SEEDS / 100, "%u voters: %u slow elections", voters, slow);
}

Test(paxos, a_dead_leader_is_followed_within_two_leases_of_its_last_heartbeat)
{
	expect_failover(3, false, 16, 20);
	expect_failover(5, false, 16, 20);
}

Test(paxos, a_leader_that_hears_nobody_is_followed_a_quarter_of_a_lease_later)
{
	expect_failover(3, true, 20, 21);
	expect_failover(5, true, 20, 21);
}

Test(paxos, a_leader_that_hands_over_is_followed_by_the_voter_of_its_choice)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		uint16_t old = start((uint16_t)(3 + seed % 3 * 2), seed), next = other_than(old);

		core_hand_over(&cores[old], next);
		stepped(old);
		pass(CORE_HEARTBEAT);
		cr_assert_eq(leader(), next, "seed %lu", seed);
		cr_assert_eq(changes, 1, "seed %lu", seed);
	}
}

/* ---- the leader stays ---- */

Test(paxos, the_only_voter_that_reaches_the_others_is_elected_once)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		uint16_t bridge = other_than(start(5, seed));

		for (uint16_t from = 1; from <= n_voters; from++)
			for (uint16_t to = 1; to <= n_voters; to++)
				is_cut[from][to] = from != bridge && to != bridge;
		cr_assert_eq(watch(), bridge, "seed %lu", seed);
		cr_assert_eq(changes, 1, "seed %lu", seed);
	}
}

Test(paxos, a_voter_that_only_hears_or_is_only_heard_neither_leads_nor_deposes)
{
	for (uint64_t seed = 1; seed <= 2 * SEEDS; seed++) {
		uint16_t first = start(seed % 2 ? 3 : 5, seed), odd = below(2) ? first : other_than(first);
		bool is_deaf = below(2);

		cut(odd, is_deaf, !is_deaf);
		uint16_t last = watch();

		cr_assert(last && last != odd, "seed %lu: host %u leads", seed, last);
		cr_assert_leq(changes, odd == first ? CHANGES_MAX : 0, "seed %lu", seed);
	}
}

Test(paxos, bad_links_of_a_minority_depose_no_leader_outside_it)
{
	for (uint64_t seed = 1; seed <= 3 * SEEDS; seed++) {
		uint16_t first = start((uint16_t)(3 + seed % 3 * 2), seed);
		bool has_bad_links = false;

		for (unsigned i = 0; i < n_voters / 2u; i++) {
			uint16_t ill = (uint16_t)(1 + below(n_voters));

			has_bad_links |= ill == first;
			for (uint16_t other = 1; other <= n_voters; other++) {
				is_cut[ill][other] = below(2);
				is_cut[other][ill] = below(2);
			}
		}
		cr_assert(watch(), "seed %lu: no leader", seed);
		cr_assert_leq(changes, has_bad_links ? CHANGES_MAX : 0, "seed %lu", seed);
	}
}
