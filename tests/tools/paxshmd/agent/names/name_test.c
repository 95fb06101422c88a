/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of names in the agent: at most one process in the cluster holds each name. */
#include "tests/tools/paxshmd/names_rig.h"
#include "tools/paxshmd/agent/internal.h"

/* Requests the name, and asserts that the session gets it at once. Returns the grant. */
static struct ring_completion hold_name(uint16_t host, uint32_t slot)
{
	struct ring_completion c;

	want_name(host, slot, 0, 0);
	cr_assert(got(host, slot, &c));
	return c;
}

Test(name, one_process_has_it_and_the_next_in_line_follows)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1), b = open_session(&hosts[2], 2), c = open_session(&hosts[2], 3);
	struct ring_completion first = hold_name(1, a), second, third;

	want_name(2, b, 0, 0);
	now_ns += NS_PER_MS;
	want_name(2, c, 0, 0);
	cr_assert_not(got(2, b, &second));
	leave(1, a, &first);
	cr_assert(got(2, b, &second));
	cr_assert_gt(second.token, first.token);
	cr_assert_not(got(2, c, &third), "two processes of one host have it");
	leave(2, b, &second);
	cr_assert(got(2, c, &third));
	cr_assert_gt(third.token, second.token);
	leave(2, c, &third);
	cr_assert_eq(names_of(1)->table.agreed.rows_used, 0, "it is kept although nobody has it");
	equal_tables();
}

Test(name, a_lock_with_the_same_key_is_another_thing)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1), b = open_session(&hosts[1], 2);
	struct ring_completion name = hold_name(1, a), lock;

	lock = acquire(&hosts[1], b, "k");
	cr_assert_neq(lock.gate, 0);
	release(&hosts[1], b, &lock);
	leave(1, a, &name);
}

Test(name, hosts_take_turns)
{
	keep_ns = 10 * NS_PER_S;
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1), b = open_session(&hosts[1], 2), c = open_session(&hosts[3], 3);
	struct ring_completion first = hold_name(1, a), other;

	want_name(3, c, 0, 0);
	now_ns += NS_PER_MS;
	want_name(1, b, 0, 0);
	leave(1, a, &first);
	cr_assert(got(3, c, &other), "it was given to a later process of the same host");
	cr_assert_not(got(1, b, &first));
	leave(3, c, &other);
	cr_assert(got(1, b, &first));
}

Test(name, a_try_reports_which_program_has_the_name)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 71), b = open_session(&hosts[2], 2);
	struct ring_completion c = hold_name(1, a), d;

	want_name(2, b, 0, REQUEST_TRY);
	cr_assert(answered(&hosts[2], b, &d));
	cr_assert_eq(d.result, -EBUSY);
	cr_assert_eq(d.holder_host, 1);
	cr_assert_eq(d.holder_pid, 0, "nothing is published");
	say(1, a, &(struct name_report){ .state = NAME_STARTING, .pid = 500, .start = 9 });
	for (uint16_t host = 1; host <= 2; host++) {
		uint32_t s = host == 1 ? open_session(&hosts[1], 5) : b;

		want_name(host, s, 0, REQUEST_TRY);
		cr_assert(answered(&hosts[host], s, &d));
		cr_assert_eq(d.result, -EBUSY);
		cr_assert_eq(d.holder_host, 1);
		cr_assert_eq(d.holder_pid, 500);
		cr_assert_eq(d.holder_start, 9);
		cr_assert_eq(d.holder_token, c.token + 1);
	}
}

Test(name, the_next_is_told_that_its_holder_died)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1), b = open_session(&hosts[2], 2), c = open_session(&hosts[3], 3);
	struct ring_completion got_it = hold_name(1, a);

	want_name(2, b, 0, 0);
	step(&hosts[1], (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = a });
	settle();
	cr_assert(got(2, b, &got_it));
	cr_assert_eq(got_it.flags, COMPLETION_DIED);
	want_name(3, c, 0, 0);
	leave(2, b, &got_it);
	cr_assert(got(3, c, &got_it));
	cr_assert_eq(got_it.flags, 0, "it was told twice");
}

Test(name, a_waiter_may_give_up)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1), b = open_session(&hosts[2], 2);
	struct ring_completion c = hold_name(1, a), d;

	want_name(2, b, 0, 0);
	request(&hosts[2], b,
		(struct ring_request){
			.op = REQUEST_CANCEL, .call = CALL_NONE, .cancelled_call = 0, .reason = -ETIMEDOUT });
	settle();
	cr_assert(answered(&hosts[2], b, &d));
	cr_assert_eq(d.result, -ETIMEDOUT);
	leave(1, a, &c);
	cr_assert_eq(names_of(1)->table.agreed.rows_used, 0);
}

Test(name, its_holder_outlives_the_agent)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1), b = open_session(&hosts[2], 2);
	struct ring_completion c = hold_name(1, a), d;

	want_name(2, b, 0, 0);
	restart(&hosts[1]);
	cr_assert_not(got(2, b, &d));
	cr_assert_eq(say(1, a, &(struct name_report){ .state = NAME_READY }).result, 0);
	leave(1, a, &c);
	cr_assert(got(2, b, &d));
	cr_assert_gt(d.token, c.token);
}

Test(name, programs_find_its_holder_at_once)
{
	ready(3, 64);
	uint32_t other = open_session(&hosts[1], 1), a = open_session(&hosts[1], 2), b = open_session(&hosts[1], 3);
	struct ring_completion c, d;

	acquire(&hosts[1], other, "k");
	cr_assert_eq(holder_seen(1), 0);
	c = hold_name(1, a);
	want_name(1, b, 0, 0);
	cr_assert_eq(holder_seen(1), a);
	cr_assert_eq(holder_seen(2), 0, "of its host alone");
	leave(1, a, &c);
	cr_assert(got(1, b, &d));
	cr_assert_eq(holder_seen(1), b);
	leave(1, b, &d);
	cr_assert_eq(holder_seen(1), 0);
}

Test(name, of_a_host_that_is_cut_off_goes_to_another)
{
	ready(3, 64);
	uint16_t lost = leader() == 1 ? 2 : 1, other = 3;
	uint32_t a = open_session(&hosts[lost], 1), b = open_session(&hosts[other], 2);
	struct ring_completion c = hold_name(lost, a), d;

	say(lost, a, &(struct name_report){ .state = NAME_STARTING });
	want_name(other, b, 0, 0);
	hosts[lost].up = false;
	pass(3000);
	cr_assert(got(other, b, &d));
	cr_assert_eq(d.flags, COMPLETION_DIED);
	cr_assert_gt(d.token, c.token + 1);
}

Test(name, without_a_quorum_who_wants_to_know_is_told)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1);
	struct ring_completion c;

	hosts[2].up = hosts[3].up = false;
	pass(3000);
	want_name(1, a, 0, REQUEST_RETURN);
	cr_assert(answered(&hosts[1], a, &c));
	cr_assert_eq(c.result, -ENETUNREACH);
}

Test(name, a_full_table_refuses_and_says_what_to_raise)
{
	listen_for = "raise locks";
	ready(1, 2);
	uint32_t a = open_session(&hosts[1], 1);
	struct ring_completion c;
	const char *const keys[] = { "a", "b", "c" };

	for (uint32_t i = 0; i < 3; i++) {
		request(&hosts[1], a, make_request(REQUEST_ACQUIRE, i, keys[i], REQUEST_NAME));
		settle();
		cr_assert(answered(&hosts[1], a, &c));
		cr_assert_eq(c.result, i < 2 ? 0 : -ENOSPC);
	}
	cr_assert_eq(hosts[1].heard, 1);
}

/* A program queues at a gate that once served its lock, but serves a name now. The host must not request the name. */
Test(name, a_program_at_the_gate_of_a_name_does_not_make_its_host_want_it)
{
	ready(1, 64);
	struct host *h = &hosts[1];
	uint32_t a = open_session(h, 1), lost = open_session(h, 2);
	struct gate_place p = { .gate = 1, .slot = lost, .record = (lost - 1) * h->memory.tables->records_each + 1 };
	struct gate_view v = gates_of(h);
	struct ring_completion c = hold_name(1, a);

	cr_assert_eq(gate_arrive(&v, &p, now_ns), GATE_TELL);
	tell(h, lost, p.gate);
	leave(1, a, &c);
	cr_assert_eq(names_of(1)->table.agreed.delegations, 1, "nobody wanted it, and this host asked for it");
}

static bool always_runs_under(void *context, uint32_t slot, uint64_t opened, uint32_t holder)
{
	(void)context, (void)slot, (void)opened, (void)holder;
	return true;
}

/* A "pid:" address names a name's published process without the key. A descendant of that process may receive. */
Test(name, a_message_without_the_key_finds_the_holder_by_its_pid_and_start_time)
{
	ready(1, 64);
	struct host *h = &hosts[1];
	uint32_t sender = open_session(h, 11);

	open_session(h, 22);
	struct mailbox *descendant = mailbox_behind(h->rings[open_session(h, 33)]);
	struct ring_request r = { .op = REQUEST_MESSAGE, .call = CALL_NONE, .more = ring_slots(MESSAGE_REQUEST_HEAD) };

	h->agent->config.runs_under = always_runs_under;
	descendant->receives = 1;
	for (unsigned right = 0; right <= 1; right++) {
		struct message_request m = { .to = MESSAGE_TO_PROCESS, .host = 1, .pid = 22, .start = 219 + right };

		m.call = message_call(1, sender, 0, 1 + right);
		mailbox_behind(h->rings[sender])->places[0].word = message_word(1 + right, MESSAGE_POSTED);
		cr_assert(ring_push_long(h->rings[sender], &r, &m, MESSAGE_REQUEST_HEAD));
		arena_announce(h->memory.arena, h->memory.tables, sender);
		settle();
		cr_expect_eq(mailbox_waiting(descendant), right);
	}
}
