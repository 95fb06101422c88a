/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that no table leaks entries: ten times its capacity is used and freed in every way, and nothing is refused. */
#include "tests/tools/paxshmd/capacity_rig.h"

#define ROWS 96u
#define CELLS (ROWS / 4)
#define ROUNDS 40u /* each round fills a quarter of the lock table, or of its storage for long keys */

enum use { EXCLUSIVE, SHARED, PERMIT, NAME, USES };
enum ending { RELEASED, HOLDER_KILLED, HOLDER_LOST, TIMED_OUT, CANCELLED, WAITER_KILLED, WAITER_LOST };

/* A batch of requests that one program makes. */
struct batch {
	enum use use;
	bool long_keys; /* true: the keys exhaust the storage for long keys; false: the table's rows */
	unsigned first_key;
	struct host *host;
	uint32_t slot;
	struct ring_completion grants[ROWS];
};

static unsigned size_of(const struct batch *b)
{
	return b->long_keys ? CELLS / 4 : ROWS / 4;
}

static struct path key_of(const struct batch *b, unsigned i)
{
	unsigned number = b->first_key + i;

	return path_of(number, b->long_keys ? KEY_INLINE + 1 + number * 37 % 186 : 60);
}

static void ask_for_all(struct batch *b, struct host *h)
{
	b->host = h;
	b->slot = open_session(h, 1);
	for (unsigned i = 0; i < size_of(b); i++) {
		struct ring_request r =
			make_request(REQUEST_ACQUIRE, i, key_of(b, i).text, b->use == NAME ? REQUEST_NAME : 0);

		if (b->use == SHARED || b->use == PERMIT)
			r.mode = LOCK_MODE_PR;
		if (b->use == PERMIT) {
			r.op = REQUEST_PERMIT;
			r.limit = 2;
		}
		if (b->use == NAME)
			request_with(h->config.self, b->slot, r, (struct name_report){ .pid = 1, .state = NAME_READY },
				     path_of(i, 150).text);
		else
			request(h, b->slot, r);
		settle();
	}
}

static void await_all(struct batch *b, int result)
{
	for (unsigned i = 0; i < size_of(b); i++) {
		b->grants[i] = await_answer(b->host, b->slot);
		cr_assert_eq(b->grants[i].result, result, "use %d, long keys %d, from key %u on: %d", b->use,
			     b->long_keys, b->first_key, b->grants[i].result);
	}
}

static void release_all(const struct batch *b)
{
	for (const struct ring_completion *c = b->grants; c < b->grants + size_of(b); c++)
		if (c->gate)
			cr_assert(let_go(b->host, b->slot, c));
		else
			request(b->host, b->slot,
				(struct ring_request){ .op = REQUEST_RELEASE, .call = CALL_NONE, .claim = c->claim });
	settle();
}

static void give_up_all(struct batch *b, int reason)
{
	for (unsigned i = 0; i < size_of(b); i++)
		request(b->host, b->slot,
			(struct ring_request){
				.op = REQUEST_CANCEL, .call = CALL_NONE, .cancelled_call = i, .reason = reason });
	await_all(b, reason);
}

static void end_batch(struct batch *b, enum ending ending)
{
	if (ending == RELEASED)
		release_all(b);
	if (ending == TIMED_OUT || ending == CANCELLED)
		give_up_all(b, ending == TIMED_OUT ? -ETIMEDOUT : -ECANCELED);
	if (ending == HOLDER_LOST || ending == WAITER_LOST)
		lose_host(b->host);
	else
		kill_program(b->host, b->slot);
}

static void expect_nothing_held(void)
{
	const struct names *names = tables_names(hosts[1].memory.tables);

	pass(100);
	cr_assert_eq(write_value(&hosts[2], path_of(0, 150), "1"), 0);
	cr_assert_eq(write_value(&hosts[2], path_of(0, 150), ""), 0);
	cr_expect_eq(capacity_short(hosts[1].agent, &names->table), 0);
	cr_expect_leq(agreed()->rows_used, ROWS - ROWS / 8);
	for (unsigned i = 1; i <= HOSTS; i++) {
		idle_release_all(hosts[i].agent);
		pass(100);
		const struct agent_state_header *p = hosts[i].memory.private;

		cr_expect_eq(p->sessions_used + p->requests_used + p->locks_used, 0);
		cr_expect_eq(p->first_number, p->next_number, "a command is under way");
	}
	cr_expect_eq(agreed()->rows_used, agreed()->died_count);
	cr_expect_eq(names->table.agreed.rows_used, names->table.agreed.died_count);
	cr_expect_eq(agreed()->waits_used + names->table.agreed.waits_used + names->addresses_used, 0);
	equal_tables();
}

static struct host *observer_of(unsigned round)
{
	return &hosts[FIRST_OBSERVER + round % (HOSTS - FIRST_OBSERVER + 1)];
}

/* Chooses the host for a round. Long keys rotate, so that idle locks pile up; short keys all load one host. */
static struct host *host_for(const struct batch *b, unsigned round)
{
	return observer_of(b->long_keys ? round : 0);
}

static void pass_holders(struct batch *b, enum ending ending)
{
	for (unsigned round = 0; round < ROUNDS; round++) {
		b->first_key += size_of(b);
		ask_for_all(b, host_for(b, round));
		await_all(b, 0);
		end_batch(b, ending);
	}
}

/* Lets batches of requests wait and then end, while another program holds all their keys. */
static void pass_waiters(struct batch *b, enum ending ending)
{
	struct batch holder = { .use = b->use == NAME ? NAME : EXCLUSIVE, .long_keys = b->long_keys };

	ask_for_all(&holder, &hosts[1]);
	await_all(&holder, 0);
	for (unsigned round = 0; round < ROUNDS; round++) {
		ask_for_all(b, host_for(b, round));
		pass(10);
		cr_assert_not(answered(b->host, b->slot, b->grants));
		end_batch(b, ending);
	}
	end_batch(&holder, RELEASED);
}

static void pass_through(enum ending ending)
{
	for (unsigned i = 0; i < 2 * USES; i++) {
		struct batch b = { .use = i / 2, .long_keys = i % 2 };

		start_room_cluster(ROWS);
		if (ending <= HOLDER_LOST)
			pass_holders(&b, ending);
		else
			pass_waiters(&b, ending);
		expect_nothing_held();
	}
}

Test(capacity, released_locks_leak_no_entries)
{
	pass_through(RELEASED);
}

Test(capacity, killed_holders_leak_no_entries)
{
	pass_through(HOLDER_KILLED);
}

Test(capacity, holders_on_a_lost_host_leak_no_entries)
{
	pass_through(HOLDER_LOST);
}

Test(capacity, waiters_that_time_out_leak_no_entries)
{
	pass_through(TIMED_OUT);
}

Test(capacity, cancelled_waiters_leak_no_entries)
{
	pass_through(CANCELLED);
}

Test(capacity, killed_waiters_leak_no_entries)
{
	pass_through(WAITER_KILLED);
}

Test(capacity, waiters_on_a_lost_host_leak_no_entries)
{
	pass_through(WAITER_LOST);
}

Test(capacity, erased_values_leak_no_entries)
{
	start_room_cluster(ROWS);
	for (unsigned i = 0; i < 10 * CELLS; i++) {
		struct path key = path_of(i, 60 + i * 37 % (VALUE_KEY_MAX - 59));

		cr_assert_eq(write_value(observer_of(i), key, "1"), 0);
		cr_assert_eq(write_value(observer_of(i + 1), key, ""), 0);
	}
	expect_nothing_held();
}

/* ---- idle locks of a host whose programs do nothing ---- */

static void leave_idle_locks(struct host *h, unsigned n, unsigned len)
{
	uint32_t slot = open_session(h, 1);

	for (unsigned i = 0; i < n; i++) {
		struct ring_completion c = await_lock(h, slot, path_of(i, len));

		release(h, slot, &c);
	}
}

Test(capacity, a_value_gets_the_cells_of_idle_locks_of_another_host)
{
	start_room_cluster(ROWS);
	leave_idle_locks(&hosts[4], CELLS * 3 / 4, 100);
	cr_assert_gt(agreed()->cells_used, CELLS / 2);
	cr_assert_eq(write_value(&hosts[5], path_of(CELLS, 60), "1"), 0);
}

Test(capacity, a_value_is_refused_when_values_have_half_of_the_cells)
{
	start_room_cluster(ROWS);
	for (unsigned i = 0; i < CELLS / 2; i++)
		cr_assert_eq(write_value(&hosts[4], path_of(i, 60), "1"), 0);
	cr_assert_eq(write_value(&hosts[4], path_of(CELLS, 60), "1"), -ENOSPC);
	cr_assert_eq(write_value(&hosts[4], path_of(0, 60), "2"), 0);
}

Test(capacity, a_request_that_times_out_at_a_full_table_is_told_that_it_is_full)
{
	const struct ring_request time_out = { .op = REQUEST_CANCEL, .call = CALL_NONE, .reason = -ETIMEDOUT };
	struct host *h = &hosts[4];

	start_room_cluster(ROWS);
	uint32_t slot = open_session(h, 1);

	for (unsigned i = 0; i < CELLS; i++)
		await_lock(h, slot, path_of(i, 100));
	for (unsigned ms = 10; ms < 1000; ms += 500) {
		request(h, slot, make_request(REQUEST_ACQUIRE, 0, path_of(CELLS + ms, 100).text, 0));
		pass(ms);
		request(h, slot, time_out);
		cr_expect_eq(await_answer(h, slot).result, ms > 10 ? -ENOSPC : -ETIMEDOUT);
	}
}

Test(capacity, only_the_locks_that_have_cells_are_released_for_cells)
{
	start_room_cluster(ROWS);
	leave_idle_locks(&hosts[4], ROWS / 4, 60);
	leave_idle_locks(&hosts[5], CELLS - 1, 100);
	pass(100);
	cr_expect_eq(hosts[4].memory.tables->evictions, 0);
	cr_expect_gt(hosts[5].memory.tables->evictions, 0);
}

Test(capacity, a_refusal_wakes_a_host_until_it_has_looked_at_its_idle_locks)
{
	const struct command refused = { .kind = COMMAND_VALUE };
	struct host *h = &hosts[4];
	unsigned turns = 0;

	start_room_cluster(8192);
	leave_idle_locks(h, 400, 250);
	idle_table_full(h->agent, &refused);
	while (!h->memory.tables->evictions) {
		cr_assert_lt(turns++, 100);
		cr_assert_lt(step(h, (struct agent_event){ .kind = AGENT_TURN }).wake_at_ns, now_ns + NS_PER_MS);
	}
	pass(200);
	cr_assert_gt(idle_wake_at(h->agent), now_ns + NS_PER_MS);
}
