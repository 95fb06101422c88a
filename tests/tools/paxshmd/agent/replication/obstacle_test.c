/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which requests a host refuses when it hears from a leader but cannot grant locks. */
#include "tests/tools/paxshmd/agent_rig.h"

#include "shm/table/table_names.h"
#include "tools/paxshmd/frames.h"

#define LEASE_MS 1000ull
#define WAITS 1

/* The flags of the four kinds of request, by call number. */
static const uint32_t flags_of[] = { REQUEST_TRY | REQUEST_RETURN, REQUEST_RETURN, REQUEST_TRY, 0 };

static struct host *host;
static uint32_t slot;
static int results[ARRAY_LEN(flags_of)];
static uint8_t lost_kind;

static void begin(void)
{
	ready(3, 64);
	host = &hosts[leader() % 3 + 1];
}

TestSuite(obstacle, .init = begin);

static void ask_in_every_way(void)
{
	slot = open_session(host, 1);
	for (uint32_t call = 0; call < ARRAY_LEN(flags_of); call++) {
		request(host, slot,
			make_request(REQUEST_ACQUIRE, call, (char[]){ (char)('a' + call), 0 }, flags_of[call]));
		results[call] = WAITS;
	}
	settle();
}

/* Expects that the first `refused` requests were refused, that the rest wait, and that the host reports `obstacle`. */
static void expect(unsigned refused, enum obstacle obstacle)
{
	struct ring_completion c;

	while (answered(host, slot, &c))
		results[c.call] = c.result;
	for (unsigned call = 0; call < ARRAY_LEN(results); call++)
		cr_expect_eq(results[call], call < refused ? -ENETUNREACH : WAITS, "%u refused: call %u has %d",
			     refused, call, results[call]);
	cr_expect_eq(tables_names(host->memory.tables)->obstacle, obstacle);
}

static void expect_recovery(void)
{
	pass(3 * LEASE_MS);
	cr_expect_eq(tables_names(host->memory.tables)->obstacle, OBSTACLE_NONE);
	slot = open_session(host, 2);
	request(host, slot, make_request(REQUEST_ACQUIRE, 0, "later", REQUEST_TRY | REQUEST_RETURN));
	settle();
	struct ring_completion c = { .result = WAITS };

	answered(host, slot, &c);
	cr_expect_eq(c.result, 0);
}

static bool is_of_lost_kind(const struct frame *f)
{
	return f->from == host->config.self && wire_type_of(f->bytes) == WIRE_AGENT &&
	       f->bytes[WIRE_HEADER] == lost_kind;
}

static void lose(enum agent_frame_kind kind)
{
	lost_kind = (uint8_t)kind;
	is_lost = is_of_lost_kind;
}

static void reboot(void)
{
	lose_links(host->config.self);
	agent_free(host->agent);
	erase_memory(host);
	start_agent(host);
}

Test(obstacle, a_rebooted_host_refuses_tries_while_its_predecessor_is_registered)
{
	reboot();
	link_all(host);
	pass(200);
	ask_in_every_way();
	expect(1, OBSTACLE_PREDECESSOR);
	expect_recovery();
}

Test(obstacle, a_clone_refuses_all_requests_that_must_not_wait)
{
	reboot();
	ask_in_every_way();
	expect(0, OBSTACLE_NO_LEASE);
	step(host, (struct agent_event){ .kind = AGENT_ID_IN_USE });
	expect(3, OBSTACLE_ID_IN_USE);
	link_all(host); /* reconnect, as when the other host with this id has gone */
	expect_recovery();
}

static void expect_refusals_by_time(enum obstacle obstacle)
{
	ask_in_every_way();
	pass(LEASE_MS * 3 / 4);
	expect(0, obstacle);
	pass(LEASE_MS / 2);
	expect(1, obstacle);
	pass(LEASE_MS);
	expect(2, obstacle);
}

Test(obstacle, a_host_that_the_leader_does_not_register)
{
	reboot();
	lose(MSG_COMMANDS);
	link_all(host);
	expect_refusals_by_time(OBSTACLE_NO_LEASE);
	is_lost = NULL;
	expect_recovery();
}

Test(obstacle, a_host_whose_commands_are_not_applied)
{
	lose(MSG_COMMANDS);
	expect_refusals_by_time(OBSTACLE_BEHIND);
	is_lost = NULL;
	expect_recovery();
}

Test(obstacle, a_host_that_withholds_its_locks)
{
	step(host, (struct agent_event){ .kind = AGENT_PAUSE_GRANTS, .grants_paused = GRANTS_PAUSED });
	expect_refusals_by_time(OBSTACLE_WITHHELD);
	step(host, (struct agent_event){ .kind = AGENT_PAUSE_GRANTS, .grants_paused = GRANTS_ALLOWED });
	expect_recovery();
}
