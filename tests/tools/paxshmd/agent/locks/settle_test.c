/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what a host asks the cluster for when its oldest waiter leaves. No time passes, so no timer can help. */
#include "tests/tools/paxshmd/agent_rig.h"
#include "tools/paxshmd/agent/internal.h"

enum access { WRITE, READ, ONE_OF_3, ONE_OF_4, ACCESSES };
enum departure { TIMES_OUT, CANCELS, DIES, DEPARTURES };

struct caller {
	struct host *host;
	uint32_t slot;
	struct ring_completion answer;
};

static void start(void)
{
	keep_ns = 30 * NS_PER_S;
	ready(3, 64);
}

static struct caller asks(uint16_t host, enum access access)
{
	static const uint32_t limits[ACCESSES] = { [ONE_OF_3] = 3, [ONE_OF_4] = 4 };
	struct caller c = { .host = &hosts[host], .slot = open_session(&hosts[host], 100) };
	struct ring_request r = make_request(limits[access] ? REQUEST_PERMIT : REQUEST_ACQUIRE, 0, "k", 0);

	r.mode = access == WRITE ? LOCK_MODE_EX : LOCK_MODE_PR;
	r.limit = limits[access];
	now_ns++; /* The order of arrival is judged by the clock. */
	request(c.host, c.slot, r);
	settle();
	return c;
}

static bool is_granted(struct caller *c)
{
	return answered(c->host, c->slot, &c->answer) && c->answer.result == 0;
}

static void leaves(const struct caller *c, enum departure how)
{
	struct ring_request cancel = { .op = REQUEST_CANCEL, .call = CALL_NONE };

	cancel.reason = how == TIMES_OUT ? -ETIMEDOUT : -ECANCELED;
	if (how == DIES)
		step(c->host, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = c->slot });
	else
		request(c->host, c->slot, cancel);
	settle();
}

/* Host 1 holds the lock. On `host`, a waiter that conflicts with the holder leaves, and the next one stays. */
static void check_change(uint16_t host, enum access held, enum access gone, enum access next, enum departure how)
{
	struct caller holder = asks(1, held), first = asks(host, gone), second = asks(host, next);
	bool fits = next == held && held != WRITE;
	char what[80];

	snprintf(what, sizeof(what), "host %d, held %d, gone %d, next %d, departure %d", host, held, gone, next, how);
	cr_assert(is_granted(&holder), "%s", what);
	cr_assert_not(is_granted(&second), "%s", what);
	leaves(&first, how);
	cr_assert_eq(is_granted(&second), fits, "%s", what);
	if (fits) {
		struct caller elsewhere = asks(3, held);

		cr_assert(is_granted(&elsewhere), "%s", what);
		leaves(&elsewhere, DIES);
	}
	leaves(&holder, DIES);
	cr_assert(fits || is_granted(&second), "%s", what);
	leaves(&second, DIES);
	if (how != DIES)
		leaves(&first, DIES);
}

static void check_all_changes(uint16_t host)
{
	start();
	for (enum access held = WRITE; held < ACCESSES; held++)
		for (enum access gone = WRITE; gone < ACCESSES; gone++)
			for (unsigned n = 0; n < ACCESSES * DEPARTURES && (gone != held || held == WRITE); n++)
				check_change(host, held, gone, n % ACCESSES, n / ACCESSES);
}

Test(settle, the_next_waiter_on_the_holders_host_is_served_as_soon_as_it_fits)
{
	check_all_changes(1);
}

Test(settle, the_next_waiter_on_another_host_is_served_as_soon_as_it_fits)
{
	check_all_changes(2);
}

Test(settle, a_writer_that_dies_at_the_gate_blocks_no_reader)
{
	start();
	struct caller earlier = asks(2, WRITE), holder = asks(1, READ);
	struct caller writer = { .host = &hosts[2], .slot = open_session(&hosts[2], 101) };

	cr_assert(is_granted(&earlier));
	now_ns++;
	stand(writer.host, writer.slot, earlier.answer.gate);
	release(earlier.host, earlier.slot, &earlier.answer);
	cr_assert(is_granted(&holder));
	struct caller reader = asks(2, READ);

	cr_assert_not(is_granted(&reader));
	leaves(&writer, DIES);
	cr_assert(is_granted(&reader));
}

Test(settle, a_host_keeps_its_position_if_another_writer_is_next)
{
	start();
	struct caller holder = asks(1, READ), first = asks(2, WRITE), later = asks(3, READ), second = asks(2, WRITE);

	asks(2, READ);
	leaves(&first, TIMES_OUT);
	leaves(&holder, DIES);
	cr_assert(is_granted(&second));
	cr_assert_not(is_granted(&later));
}

Test(settle, a_writer_behind_the_next_reader_does_not_starve)
{
	start();
	struct caller holder = asks(1, READ), first = asks(2, WRITE), reader = asks(2, READ), writer = asks(2, WRITE);

	leaves(&first, TIMES_OUT);
	cr_assert(is_granted(&reader));
	struct caller later_here = asks(2, READ);

	leaves(&reader, DIES);
	struct caller later_there = asks(3, READ);

	leaves(&holder, DIES);
	cr_assert(is_granted(&writer));
	cr_assert_not(is_granted(&later_here));
	cr_assert_not(is_granted(&later_there));
}

/* In the state that the new agent finds, the writer's request is gone, but its host is still in the queue. */
Test(settle, a_new_agent_ends_a_stall_that_it_inherits)
{
	start();
	uint16_t host = leader() % 3 + 1;
	struct agent *old = hosts[host].agent;

	asks(leader(), READ);
	struct caller writer = asks(host, WRITE), reader = asks(host, READ);

	request_answer(old, old->state.sessions[writer.slot].requests, -ETIMEDOUT, NULL);
	agent_commit(old);
	agent_free(old);
	start_agent(&hosts[host]);
	link_all(&hosts[host]);
	pass(100); /* The new agent must hear from the leader. */
	cr_assert(is_granted(&reader));
}
