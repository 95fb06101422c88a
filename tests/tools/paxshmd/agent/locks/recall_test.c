/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the recall of an idle lock for an ACQUIRE that is only proposed, and what may become of that ACQUIRE. */
#include "tests/tools/paxshmd/observers_rig.h"
#include "tools/paxshmd/agent/internal.h"

static struct contender *const holder = &contenders[0], *const asker = &contenders[1], *const third = &contenders[2];
static unsigned recalls;

static bool has_kind(const unsigned char *frame, enum agent_frame_kind kind)
{
	return wire_type_of(frame) == WIRE_AGENT && frame[WIRE_HEADER] == kind;
}

static void count_recalls(struct host *h, const struct agent_action *x)
{
	(void)h;
	recalls += x->kind == ACTION_SEND && has_kind(x->bytes, MSG_RECALL);
}

static void start_held(void)
{
	keep_ns = 30 * NS_PER_S;
	observers_contend(0);
	pass(100);
	on_action = count_recalls;
}

static void start_idle(void)
{
	start_held();
	releases(holder);
}

/* Returns the asker's next ACQUIRE. */
static struct command next_acquire(void)
{
	const struct agent_state_header *state = asker->host->memory.private;

	return (struct command){ .kind = COMMAND_ACQUIRE,
				 .host = asker->host->config.self,
				 .incarnation = state->incarnation,
				 .number = state->next_number,
				 .mode = LOCK_MODE_EX,
				 .key_len = 1,
				 .key = "k" };
}

/* Gives the holder a RECALL, as from a leader whose proposal reaches no voter. */
static void recall_for(const struct command *acquire)
{
	unsigned char body[1 + COMMAND_BYTES_MAX];
	struct writer w = writer_on(body, sizeof(body));

	put_u8(&w, MSG_RECALL);
	command_encode(&w, acquire);
	give_frame(holder->host, leader(), body, w.len);
	settle();
}

static bool is_recall(const struct frame *f)
{
	return has_kind(f->bytes, MSG_RECALL);
}

static bool is_command(const struct frame *f)
{
	return has_kind(f->bytes, MSG_COMMANDS);
}

static bool is_command_of_holder(const struct frame *f)
{
	return f->from == holder->host->config.self && is_command(f);
}

/* The holder's RELEASE is delayed, and the holder learns of no waiter. */
static bool keeps_holder_behind(const struct frame *f)
{
	return f->to == holder->host->config.self || is_command_of_holder(f);
}

Test(recall, an_idle_lock_moves_between_observers_in_four_delays)
{
	start_idle();
	asks(asker);
	cr_assert_eq(hops_until_granted(asker), 4);
	cr_assert_gt(asker->grant.token, holder->grant.token);
	cr_assert_eq(asker->grant.flags, 0);
	cr_assert_eq(holder->host->memory.tables->revocations, 1);
	cr_assert_not(take(holder->host, holder->session, holder->grant.gate, &holder->grant));
}

Test(recall, a_host_that_ignores_the_frame_releases_by_the_log)
{
	start_idle();
	is_lost = is_recall;
	asks(asker);
	cr_assert_eq(hops_until_granted(asker), 6);
}

Test(recall, a_held_lock_stays_and_is_recalled_only_for_its_first_waiter)
{
	start_held();
	asks(asker);
	settle();
	asks(third);
	settle();
	cr_assert_eq(recalls, 1);
	cr_assert_not(is_granted(asker));
	releases(holder);
	hops_until_granted(asker);
}

Test(recall, a_busy_leader_sends_none)
{
	char key[KEY_MAX] = { 0 };

	start_idle();
	for (uint32_t call = 1; call <= 4; call++)
		request(asker->host, asker->session,
			make_request(REQUEST_ACQUIRE, call, memset(key, 'a' + (int)call, 200), 0));
	asks(asker);
	settle();
	cr_assert_eq(recalls, 0);
	cr_assert_eq(lock_on(asker->host).host, asker->host->config.self);
}

Test(recall, an_asker_whose_acquire_is_lost_does_not_take_the_lock)
{
	start_idle();
	struct command acquire = next_acquire();

	is_lost = is_command;
	asks(asker);
	settle();
	recall_for(&acquire);
	cr_assert_eq(holder->host->memory.tables->releases, 1);
	cr_assert_not(is_granted(asker));
	is_lost = NULL;
	pass(200);
	cr_assert(is_granted(asker));
	cr_assert_gt(asker->grant.token, holder->grant.token);
}

Test(recall, an_asker_that_is_overtaken_waits_for_its_turn)
{
	start_idle();
	struct command acquire = next_acquire();

	is_lost = keeps_holder_behind;
	asks(third);
	settle();
	asks(asker);
	settle();
	recall_for(&acquire);
	cr_assert_eq(holder->host->memory.tables->releases, 1);
	cr_assert_not(is_granted(asker));
	is_lost = NULL;
	pass(200);
	cr_assert(is_granted(third));
	cr_assert_not(is_granted(asker));
	releases(third);
	hops_until_granted(asker);
	cr_assert_gt(asker->grant.token, third->grant.token);
}

Test(recall, the_lock_is_free_if_the_asker_has_cancelled)
{
	start_idle();
	struct command acquire = next_acquire();

	is_lost = keeps_holder_behind;
	asks(asker);
	settle();
	request(asker->host, asker->session,
		(struct ring_request){ .op = REQUEST_CANCEL, .call = CALL_NONE, .reason = -ECANCELED });
	settle();
	recall_for(&acquire);
	is_lost = NULL;
	pass(200);
	cr_assert_not(is_granted(asker));
	cr_assert_eq(lock_on(third->host).delegation, 0);
	asks(third);
	hops_until_granted(third);
	cr_assert_eq(third->grant.flags, 0);
}

Test(recall, an_asker_that_is_lost_with_the_lock_counts_as_a_dead_holder)
{
	start_idle();
	is_lost = is_command_of_holder;
	asks(asker);
	hops_until_granted(asker);
	asker->host->up = false;
	pass(2000);
	is_lost = NULL;
	asks(third);
	pass(1000);
	cr_assert(is_granted(third));
	cr_assert_eq(third->grant.flags, COMPLETION_DIED);
	cr_assert_gt(third->grant.token, asker->grant.token + LOCK_PASSED_RANGE);
}

Test(recall, a_frame_for_an_acquire_that_is_over_takes_no_lock)
{
	start_idle();
	struct command applied = next_acquire();

	acquire_and_release(asker->host, asker->session, "other");
	pass(100);
	struct command ended = next_acquire();

	ended.incarnation++;
	recall_for(&applied);
	recall_for(&ended);
	cr_assert_eq(holder->host->memory.tables->releases, 0);
}

Test(recall, a_stalled_holder_reads_the_later_slots_first)
{
	start_idle();
	asks(asker);
	for (unsigned round = 0; round < 10; round++) {
		if (round == 5)
			request(asker->host, asker->session,
				(struct ring_request){ .op = REQUEST_CANCEL, .call = CALL_NONE, .reason = -ETIMEDOUT });
		for (unsigned host = 1; host <= n_hosts; host++)
			if (&hosts[host] != holder->host)
				step(&hosts[host], (struct agent_event){ .kind = AGENT_TURN });
		deliver_all();
	}
	settle();
	cr_assert_eq(recalls, 1);
	cr_assert_eq(holder->host->memory.tables->releases, 0);
}
