/* SPDX-License-Identifier: Apache-2.0 */
/* A pool's voter removes the names of dead starters, and no others. TASKS=20000 measures a long-lived pool. */
#include "tests/tools/paxshmd/agent/replication/pool/pool_rig.h"

#include "lib/convention/starter_name.h"
#include "shm/table/table_names.h"
#include "tools/paxshmd/agent/internal.h"

#define STARTER STARTER_NAME_PREFIX "1000/node1+7"
#define SWEPT_MS 1100u

static struct host *const guest = &hosts[2], *const other = &hosts[3];
static struct ring_completion grant;

static void begin(uint32_t rows)
{
	n_voters = 1;
	n_claims = rows;
	host_lease_ns = LEASE_MS * NS_PER_MS;
	prepare_host = keep_journal;
	before_actions = write_step;
	ready(3, rows);
}

TestSuite(dead_starters, .fini = free_cluster);

static const struct tables *names(void)
{
	return &tables_names(tables(1))->table;
}

static uint32_t names_used(void)
{
	return names()->agreed.rows_used;
}

static void take_name(struct host *h, uint32_t slot, const char *key)
{
	request(h, slot, make_request(REQUEST_ACQUIRE, 0, key, REQUEST_NAME));
	settle();
	cr_assert(answered(h, slot, &grant), "no grant of %s", key);
	cr_assert_eq(grant.result, 0);
}

static uint32_t start_program(struct host *h, const char *key)
{
	uint32_t slot = open_session(h, 7);

	take_name(h, slot, key);
	return slot;
}

static void kill_program(struct host *h, uint32_t slot)
{
	step(h, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = slot });
	settle();
}

/* Kills the guest with its programs. When the voter has declared it down, the next job's agent starts with its id. */
static void kill_job(void)
{
	cut_off(2);
	while (host_table_alive(tables(1), 2))
		pass(5);
	agent_free(guest->agent);
	erase_memory(guest);
	start_agent(guest);
	link_all(guest);
	while (!guest->memory.tables->incarnation || !leases_valid(guest->agent))
		pass(5);
}

/* The starter of task `n` registers two names, as those in the journals of 0.15.0 have. */
static uint32_t start_starter(unsigned n)
{
	char host[32], name[STARTER_NAME_BYTES];

	snprintf(host, sizeof(host), "node%u+%u", n / 1000, n % 1000);
	uint32_t slot = start_program(guest, starter_name(1000, host, name));

	take_name(guest, slot, strcat(starter_name(1000, host, name), " job"));
	return slot;
}

/* Switches the voter's removal of dead starters on or off. */
static void set_sweeping(bool sweeps)
{
	voter->agent->dead_starters_ns = sweeps ? 0 : NEVER;
}

static void leave_dead_starter(void)
{
	set_sweeping(false);
	uint32_t before = names()->agreed.died_count;

	start_program(guest, STARTER);
	kill_job();
	pass(50);
	cr_assert_eq(names()->agreed.died_count, before + 1);
}

static void stop(const char *key)
{
	struct ring_request r = make_request(REQUEST_STOP, 0, key, 0), report = make_request(REQUEST_REPORT, 1, key, 0);
	uint32_t slot = start_program(guest, key), stopper = open_session(other, 8);

	report.mode = r.mode = 0;
	report.more = ring_slots(offsetof(struct name_report, address));
	cr_assert(ring_push_long(guest->rings[slot], &report, &(struct name_report){ .state = NAME_READY },
				 offsetof(struct name_report, address)));
	arena_announce(guest->memory.arena, guest->memory.tables, slot);
	settle();
	request(other, stopper, r);
	settle();
	cr_assert(answered(other, stopper, &grant) && grant.result == 0);
	kill_program(guest, slot);
}

Test(dead_starters, a_starter_that_ends_before_its_agent_leaves_no_name)
{
	begin(64);
	set_sweeping(false);
	kill_program(guest, start_starter(1));
	cr_assert_eq(names_used(), 0);
}

Test(dead_starters, a_pool_does_not_grow_with_its_tasks)
{
	const char *wanted = getenv("TASKS");
	unsigned tasks = wanted ? (unsigned)strtoul(wanted, NULL, 10) : 18;

	begin(wanted ? 16384 : 64);
	for (unsigned n = 0; n < tasks; n++) {
		uint32_t slot = start_starter(n);

		if (n % 3)
			kill_program(guest, slot);
		else
			kill_job();
	}
	pass(SWEPT_MS);
	if (wanted)
		cr_log_warn("a join fetches %llu bytes", (unsigned long long)snapshot_extent_now(tables(1)).len);
	cr_assert_eq(names_used(), 0);
	cr_assert_leq(names()->agreed.rows_high, 6);
	equal_tables();
}

Test(dead_starters, the_next_voter_removes_many_in_bounded_steps)
{
	begin(512);
	set_sweeping(false);
	for (unsigned n = 0, slot = open_session(guest, 7); n < 200; n++) {
		char name[STARTER_NAME_BYTES];

		snprintf(name, sizeof(name), STARTER "%u", n);
		take_name(guest, slot, name);
	}
	kill_job();
	cr_assert_eq(names()->agreed.died_count, 200);
	change_voter();
	pass(500);
	cr_assert_eq(names_used(), 200 - 128);
	pass(SWEPT_MS);
	cr_assert_eq(names_used(), 0);
	equal_tables();
}

Test(dead_starters, other_names_keep_their_flags_and_stops)
{
	static const char *const flagged[] = { "service", STARTER_NAME_PREFIX "1000/note/1" };

	begin(64);
	for (unsigned i = 0; i < ARRAY_LEN(flagged); i++)
		kill_program(guest, start_program(guest, flagged[i]));
	stop("stopped");
	leave_dead_starter();
	set_sweeping(true);
	pass(SWEPT_MS);
	cr_assert_eq(names_used(), 3);
	cr_assert_eq(names_published(tables_names(tables(1)), table_find(names(), "stopped", 7))->reason, -ESHUTDOWN);
	for (unsigned i = 0; i < ARRAY_LEN(flagged); i++) {
		start_program(other, flagged[i]);
		cr_assert(grant.flags & COMPLETION_DIED);
	}
}

Test(dead_starters, a_stopped_starter_causes_no_endless_writes)
{
	begin(64);
	stop(STARTER);
	uint64_t applied = tables(1)->agreed.applied;

	pass(2 * SWEPT_MS);
	cr_assert_eq(names_used(), 1);
	cr_assert_eq(tables(1)->agreed.applied, applied);
}

static uint16_t holder_of_starter(void)
{
	return table_value(names(), table_find(names(), STARTER, strlen(STARTER))).host;
}

/* Runs the voter until it holds the dead starter's name in order to remove it, but has not released it yet. */
static void begin_removal(void)
{
	set_sweeping(true);
	step(voter, (struct agent_event){ .kind = AGENT_TURN });
	cr_assert_eq(holder_of_starter(), 1);
}

Test(dead_starters, a_new_starter_gets_a_name_that_is_being_removed_with_a_higher_token)
{
	begin(64);
	leave_dead_starter();
	uint64_t token = grant.token;
	uint32_t slot = open_session(other, 8);

	request(other, slot, make_request(REQUEST_ACQUIRE, 0, STARTER, REQUEST_NAME));
	step(other, (struct agent_event){ .kind = AGENT_TURN });
	begin_removal();
	deliver_all();
	pass(SWEPT_MS);
	cr_assert(answered(other, slot, &grant) && grant.result == 0);
	cr_assert_gt(grant.token, token);
	cr_assert_eq(holder_of_starter(), 3);
}

Test(dead_starters, a_voter_that_dies_during_a_removal_leaves_it_to_the_next)
{
	begin(64);
	leave_dead_starter();
	begin_removal();
	change_voter();
	pass(SWEPT_MS);
	cr_assert_eq(names_used(), 0);
}
