/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the stop of a name. Each STORY runs twice: a host learns the stop from the log, or from a snapshot. */
#define HOSTS 4
#define NAME_KEY "/scratch/projects/climate/run-2041/services/results-database/primary"
#include "tests/tools/paxshmd/names_rig.h"

#define OTHER_KEY "/scratch/projects/climate/run-2041/output/checkpoints/ocean-model-state.nc"
#define AWAY 4 /* the id of an observer that is cut off for a while */
#define NO_ANSWER 1

static bool skips;

static void play_both(void (*story)(void))
{
	n_voters = 3;
	host_lease_ns = 10 * NS_PER_S;
	for (unsigned i = 0; i < 2; i++) {
		skips = i;
		free_cluster();
		ready(4, 64);
		story();
	}
}

static bool is_for_away(const struct frame *f)
{
	return f->to == AWAY;
}

/* Reconnects host AWAY. If it must skip by a snapshot, the other hosts first overrun the log with lock traffic. */
static void come_back(void)
{
	uint32_t sessions[] = { open_session(&hosts[2], 6), open_session(&hosts[3], 6) };

	for (unsigned i = 0; skips && i < n_log_slots; i++)
		acquire_and_release(&hosts[2 + i % 2], sessions[i % 2], OTHER_KEY);
	is_lost = NULL;
	link_all(&hosts[AWAY]);
	pass(1000);
	cr_assert_eq(agent_snapshots(hosts[AWAY].agent).installed, skips);
	equal_tables();
}

struct program {
	uint16_t host;
	uint32_t slot;
	struct ring_completion answer;
};

static int result_of(struct program *p)
{
	return answered(&hosts[p->host], p->slot, &p->answer) ? p->answer.result : NO_ANSWER;
}

static struct program asks(uint16_t host, struct ring_request r)
{
	struct program p = { .host = host, .slot = open_session(&hosts[host], 5) };

	request(&hosts[host], p.slot, r);
	settle();
	return p;
}

static struct program waits(uint16_t host)
{
	return asks(host, make_request(REQUEST_ACQUIRE, 0, NAME_KEY, REQUEST_NAME));
}

static void starts(struct program *p)
{
	cr_assert_eq(result_of(p), 0);
	cr_assert_eq(say(p->host, p->slot, &(struct name_report){ .state = NAME_READY }).result, 0);
}

static struct program runs(uint16_t host)
{
	struct program p = waits(host);

	starts(&p);
	return p;
}

static void ends(const struct program *p)
{
	leave(p->host, p->slot, &p->answer);
}

static struct program stops(uint16_t host, uint32_t flags)
{
	struct ring_request r = make_request(REQUEST_STOP, 0, NAME_KEY, 0);

	r.mode = 0;
	r.options = flags;
	return asks(host, r);
}

static void stop(uint32_t flags)
{
	struct program stopper = stops(2, flags);

	cr_assert_eq(result_of(&stopper), 0);
}

#define STORY(name) \
	static void name(void); \
	Test(name_events, name) \
	{ \
		play_both(name); \
	} \
	static void name(void)

/* ---- waiters ---- */

STORY(a_waiter_is_refused_although_the_stopped_program_has_ended)
{
	struct program holder = runs(1), waiter = waits(AWAY);

	is_lost = is_for_away;
	stop(0);
	ends(&holder);
	come_back();
	cr_assert_eq(result_of(&waiter), -ESHUTDOWN);
	cr_assert_eq(names_of(1)->table.agreed.rows_used, 1);
	runs(AWAY);
}

STORY(so_is_one_whose_host_never_saw_itself_in_the_queue)
{
	struct program holder = runs(1);

	is_lost = is_for_away;
	struct program waiter = waits(AWAY);

	stop(0);
	ends(&holder);
	runs(3);
	come_back();
	cr_assert_eq(result_of(&waiter), -ESHUTDOWN);
}

STORY(so_is_one_behind_a_holder_of_its_own_host_that_ends_by_itself)
{
	struct program holder = runs(AWAY), waiter = waits(AWAY);

	is_lost = is_for_away;
	stop(0);
	ends(&holder);
	come_back();
	cr_assert_eq(result_of(&waiter), -ESHUTDOWN);
}

STORY(without_a_stop_that_one_takes_over)
{
	struct program holder = runs(AWAY), waiter = waits(AWAY);

	is_lost = is_for_away;
	ends(&holder);
	come_back();
	cr_assert_eq(result_of(&waiter), 0);
}

/* The holder's host must request the name again at once for its waiter, or a stop could miss that waiter. */
STORY(its_host_asks_for_the_name_without_waiting_for_the_release)
{
	struct program holder = runs(AWAY), waiter = waits(AWAY);
	const struct tables *t = &names_of(1)->table;

	is_lost = is_for_away;
	ends(&holder);
	cr_assert_neq(table_value(t, table_find(t, NAME_KEY, strlen(NAME_KEY))).delegation, 0);
	come_back();
	cr_assert_eq(result_of(&waiter), 0);
}

STORY(a_waiter_takes_over_after_a_stop_for_the_next)
{
	struct program holder = runs(1), waiter = waits(AWAY);

	is_lost = is_for_away;
	stop(STOP_NEXT);
	ends(&holder);
	come_back();
	cr_assert_eq(result_of(&waiter), 0);
}

STORY(a_waiter_that_came_after_the_stop_stays)
{
	struct program holder = runs(1);

	stop(0);
	struct program waiter = waits(AWAY);

	is_lost = is_for_away;
	come_back();
	cr_assert_eq(result_of(&waiter), NO_ANSWER);
	ends(&holder);
	pass(100);
	cr_assert_eq(result_of(&waiter), 0);
}

/* ---- a host that has lost its lease ---- */

static bool is_for_or_from_away(const struct frame *f)
{
	return f->to == AWAY || f->from == AWAY;
}

static void lease_ends(void)
{
	is_lost = is_for_or_from_away;
	pass(3 * host_lease_ns / NS_PER_MS);
	cr_assert(tables_host(hosts[1].memory.tables, AWAY)->down);
}

/* Reconnects host AWAY, and acquires the name there again. Returns the end reason that the name's entry then shows. */
static int32_t reason_after_return(void)
{
	struct name_seen seen;

	come_back();
	struct program again = waits(AWAY);

	cr_assert_eq(result_of(&again), 0);
	cr_assert_eq(name_table_read(names_of(AWAY), NAME_KEY, strlen(NAME_KEY), &seen, false), 1);
	return seen.row.reason;
}

STORY(a_lost_holder_finds_the_stop_that_met_it)
{
	runs(AWAY);
	is_lost = is_for_away;
	stop(0);
	lease_ends();
	cr_assert_eq(reason_after_return(), -ESHUTDOWN);
}

STORY(it_also_finds_one_that_met_the_next_holder)
{
	runs(AWAY);
	lease_ends();
	struct program next = runs(1);

	stop(0);
	ends(&next);
	cr_assert_eq(reason_after_return(), -ESHUTDOWN);
}

STORY(it_finds_none_after_a_stop_for_the_next)
{
	runs(AWAY);
	is_lost = is_for_away;
	stop(STOP_NEXT);
	lease_ends();
	cr_assert_eq(reason_after_return(), 0);
}

/* ---- answers ---- */

STORY(a_start_that_the_stop_has_overtaken_is_refused)
{
	struct program holder = runs(AWAY);

	is_lost = is_for_away;
	stop(0);
	request_with(AWAY, holder.slot, make_request(REQUEST_REPORT, 1, NAME_KEY, 0),
		     (struct name_report){ .state = NAME_STARTING }, "");
	settle();
	come_back();
	cr_assert_eq(result_of(&holder), -ESHUTDOWN);
}

STORY(a_stop_that_comes_too_late_says_so_and_refuses_nobody)
{
	struct program holder = runs(1), next = waits(3), waiter = waits(2);

	pass(100);
	is_lost = is_for_away;
	ends(&holder);
	starts(&next);
	struct program stopper = stops(AWAY, 0);

	come_back();
	cr_assert_eq(result_of(&stopper), -ESRCH);
	cr_assert_eq(result_of(&waiter), NO_ANSWER);
}
