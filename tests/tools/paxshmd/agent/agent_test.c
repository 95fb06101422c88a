/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the agent's step function under changes of leader, crashes at every change of state, and lost memory. */
#define HOSTS 4
#include "tests/tools/paxshmd/agent_rig.h"
#include "tools/paxshmd/agent/core/agent_state.h"

#include "shm/state/level.h"

Test(agent, a_lost_answer_through_another_leader_grants_once)
{
	ready(3, 64);
	uint16_t old = leader(), asker = old == 1 ? 2 : 1;
	uint32_t s = open_session(&hosts[asker], 5);
	struct ring_completion c, twice;

	/* The leader proposes the command, and dies before any other host receives the proposal. */
	request(&hosts[asker], s, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	step(&hosts[asker], (struct agent_event){ .kind = AGENT_TURN });
	deliver_all();
	step(&hosts[old], (struct agent_event){ .kind = AGENT_TURN });
	hosts[old].up = false;
	deliver_all();
	pass(2000);
	cr_assert(answered(&hosts[asker], s, &c));
	cr_assert_eq(c.result, 0);
	hosts[old].up = true;
	pass(2000);
	cr_assert(!answered(&hosts[asker], s, &twice), "answered once");
	release(&hosts[asker], s, &c);
	pass(100);
	equal_tables();
	cr_assert_eq(hosts[1].memory.tables->agreed.rows_used, 0, "no orphan");
}

/* ---- death of the agent at every change it makes ---- */

static jmp_buf death;
static int saves_left;

static void die_here(void *context)
{
	(void)context;
	if (saves_left-- == 0)
		longjmp(death, 1);
}

/* Runs one turn, and kills and restarts the agent at its nth change of state. Returns false if it made fewer. */
static bool turn_with_death(struct host *h, int n)
{
	struct undo *u = agent_undo(h->agent);

	saves_left = n;
	u->probe = die_here;
	if (setjmp(death) == 0) {
		step(h, (struct agent_event){ .kind = AGENT_TURN });
		agent_undo(h->agent)->probe = NULL;
		return false;
	}
	agent_free(h->agent);
	start_agent(h);
	link_all(h);
	return true;
}

Test(agent, death_at_every_change_loses_no_grant_and_no_release, .timeout = 60)
{
	ready(1, 64);
	struct host *h = &hosts[1];
	uint32_t a = open_session(h, 1), b = open_session(h, 2);
	uint64_t token = 0;

	for (int n = 0;; n++) {
		struct ring_completion c, d, none;
		bool died;

		request(h, a, make_request(REQUEST_ACQUIRE, 0, "k", 0));
		request(h, b, make_request(REQUEST_ACQUIRE, 1, "k", 0));
		died = turn_with_death(h, n);
		pass(500);
		cr_assert(answered(h, a, &c), "death at change %d: the first waiter is answered", n);
		cr_assert(!answered(h, b, &none), "death at change %d: one owner", n);
		cr_assert_gt(c.token, token);
		let_go(h, a, &c);
		died |= turn_with_death(h, n);
		pass(500);
		cr_assert(answered(h, b, &d), "death at change %d: the second is answered", n);
		cr_assert_gt(d.token, c.token);
		cr_assert_eq(d.flags, 0);
		token = d.token;
		release(h, b, &d);
		pass(100);
		cr_assert_eq(h->memory.tables->agreed.rows_used, 0);
		cr_assert(!answered(h, a, &none) && !answered(h, b, &none), "answered once");
		if (!died) {
			cr_assert_gt(n, 20);
			break;
		}
	}
}

/* ---- what a program sees when it gets an answer ---- */

static uint64_t applied_before;
static bool told, told_too_early;

static void look_whether_told(void *context)
{
	const struct host *h = context;

	if (atom_load_acquire(&h->rings[1]->completion_tail) == 0)
		return;
	told = true;
	told_too_early |= h->memory.tables->agreed.applied == applied_before;
}

Test(agent, a_grant_is_told_when_the_tables_show_the_slot_it_stands_in)
{
	ready(1, 64);
	struct host *h = &hosts[1];
	uint32_t a = open_session(h, 1), b = open_session(h, 2);
	struct undo *u = agent_undo(h->agent);

	cr_assert_eq(a, 1);
	/* Send two requests for the same log slot, so that the agent's transaction continues after the first grant. */
	request(h, a, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	request(h, b, make_request(REQUEST_ACQUIRE, 0, "l", 0));
	applied_before = h->memory.tables->agreed.applied;
	u->probe = look_whether_told;
	u->probe_context = h;
	settle();
	u->probe = NULL;
	cr_assert_eq(h->memory.tables->agreed.applied, applied_before + 1);
	request(h, b, make_request(REQUEST_ACQUIRE, 1, "m", 0)); /* makes look_whether_told() run again */
	u->probe = look_whether_told;
	settle();
	cr_assert(told);
	cr_assert(!told_too_early);
}

Test(agent, a_restarted_agent_takes_a_new_ballot_and_new_numbers)
{
	ready(3, 64);
	struct host *h = &hosts[leader()];
	uint64_t ballot = agent_paxos(h->agent)->ballot;
	uint32_t s = open_session(h, 1);
	struct ring_completion c = acquire(h, s, "k"), again;

	agent_free(h->agent);
	start_agent(h);
	link_all(h);
	pass(1000);
	cr_assert_gt(h->memory.tables->ballot, ballot);
	release(h, s, &c);
	pass(100);
	again = acquire(h, s, "k");
	cr_assert_gt(again.token, c.token);
	equal_tables();
}

Test(agent, a_host_that_lost_its_memory_registers_anew_and_frees_what_it_held)
{
	ready(3, 64);
	uint16_t lost = leader() == 3 ? 2 : 3;
	struct host *h = &hosts[lost];
	uint32_t s = open_session(h, 1), t = open_session(&hosts[1], 2);
	uint64_t incarnation = h->memory.tables->incarnation;
	struct ring_completion c;

	acquire(h, s, "k");
	agent_free(h->agent);
	erase_memory(h);
	start_agent(h);
	link_all(h);
	cr_assert_eq(h->memory.tables->role, HOST_OBSERVER, "it does not vote");
	request(&hosts[1], t, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	pass(1500);
	cr_assert_gt(h->memory.tables->incarnation, incarnation);
	cr_assert(answered(&hosts[1], t, &c));
	cr_assert_eq(c.flags, COMPLETION_DIED);
	cr_assert_eq(hosts[1].fatals, 0);
	equal_tables();
}

static unsigned refused_by_first(const struct wire_hello *hello)
{
	unsigned before = hosts[1].refused;

	step(&hosts[1], (struct agent_event){ .kind = AGENT_LINK_UP, .from = 3, .hello = hello });
	return hosts[1].refused - before;
}

Test(agent, a_voter_founded_anew_beside_a_living_cluster_has_no_vote_there)
{
	ready(3, 64);
	struct wire_hello hello = agent_hello(hosts[3].agent);

	cr_assert(hello.votes);
	cr_assert_eq(refused_by_first(&hello), 0);
	hello.nonce++;
	cr_assert_eq(refused_by_first(&hello), 1);
	hello.votes = false;
	cr_assert_eq(refused_by_first(&hello), 0, "who has lost its memory may learn");
}

/* ---- settings that all hosts must share ---- */

Test(agent, hosts_with_other_leases_are_told_apart_and_so_is_their_own_memory)
{
	ready(1, 64);
	struct host *h = &hosts[1];
	struct wire_hello hello = agent_hello(h->agent);
	uint64_t *const leases[] = { &h->config.leader_lease_ns, &h->config.host_lease_ns };
	struct agent *other;
	const char *why = NULL;

	for (unsigned i = 0; i < 2; i++) {
		uint64_t agreed = *leases[i];
		struct agent_segments fresh = h->memory;

		*leases[i] /= 2;
		cr_assert_eq(agent_new(&other, &h->config, &h->memory, now_ns, &why), -EPROTO,
			     "what was promised under the old ones stands");
		fresh.private = calloc(1, agent_private_size(&h->config.limits));
		fresh.tables = calloc(1, agent_tables_size(&h->config.limits));
		cr_assert_eq(agent_new(&other, &h->config, &fresh, now_ns, &why), 0);
		cr_assert_neq(agent_hello(other).voters_id, hello.voters_id);
		agent_free(other);
		free(fresh.private);
		free(fresh.tables);
		*leases[i] = agreed;
	}
}

/* The agents of 0.15.0 and earlier left an old link of the free list where a row now has its hash. */
Test(agent, frees_the_locks_and_names_that_an_earlier_release_has_left)
{
	struct host *h = &hosts[1];
	struct ring_completion name;

	ready(1, 64);
	uint32_t slot = open_session(h, 1);
	struct ring_completion lock = acquire(h, slot, "a key that is not one of the short ones");
	struct tables *locks = h->memory.tables, *names = &tables_names(locks)->table;

	request(h, slot, make_request(REQUEST_ACQUIRE, 0, "a name", REQUEST_NAME));
	settle();
	cr_assert(answered(h, slot, &name) && name.result == 0);
	agent_free(h->agent);
	tables_row(locks, 1)->next = tables_row(names, 1)->next = 0;
	((struct agent_state_header *)h->memory.private)->rows_have_hashes = 0;
	start_agent(h);
	cr_assert_null(table_check(locks));
	cr_assert_null(table_check(names));
	pass(1500);
	release(h, slot, &lock);
	cr_assert_eq(locks->agreed.rows_used, 0);
}

/* The keeper then starts the agent with new state. */
Test(agent, refuses_tables_of_a_level_above_its_own)
{
	const char *why = NULL;
	struct agent *other;

	ready(1, 64);
	tables_raise_level(hosts[1].memory.tables, NULL, LEVEL + 1);
	cr_assert_eq(agent_new(&other, &hosts[1].config, &hosts[1].memory, now_ns, &why), -EPROTO);
	cr_assert(strstr(why, "too old"));
}

/* During a rolling upgrade, old and new builds must compute the same hash of the default settings, or they cannot
 * link. */
Test(agent, hosts_of_an_earlier_build_with_the_same_settings_are_linked_with)
{
	host_lease_ns = 10 * NS_PER_S;
	ready(3, 65536);
	cr_assert_eq(agent_hello(hosts[1].agent).voters_id, 0xf0ddbc604616dd92);
}

static uint16_t silent; /* the voter whose commit notification (LEARN) does not reach host 4 */

static bool is_its_learn(const struct frame *f)
{
	return f->to == 4 && f->from == silent && wire_type_of(f->bytes) == WIRE_PAXOS &&
	       f->bytes[WIRE_HEADER] == PAXOS_LEARN;
}

/* An observer learns its grant from the leader or from the next voter, so either one's message may be lost. */
Test(agent, an_observer_hears_of_its_grant_from_two_voters)
{
	uint32_t s;

	n_voters = 3;
	ready(4, 64);
	s = open_session(&hosts[4], 5);
	is_lost = is_its_learn;
	silent = leader();
	acquire(&hosts[4], s, "told by the voter behind the leader");
	pass(1000);
	silent = leader() % 3 + 1;
	acquire(&hosts[4], s, "told by the leader");
	pass(1000);
	equal_tables();
}
