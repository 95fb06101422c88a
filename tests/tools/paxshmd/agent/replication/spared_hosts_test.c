/* SPDX-License-Identifier: Apache-2.0 */
/* Tests when a silent host loses its locks: once it is in the way, and after 70 s if it has an srun. */
#include "tests/tools/paxshmd/agent/replication/pool/early_end_rig.h"
#include "lib/job/cluster_kind.h"
#include "tools/paxshmd/agent/internal.h"

#define OVER_MS 22000u /* a little more than a lease */
#define STARTER STARTER_NAME_PREFIX "0/node1"

TestSuite(spared_hosts, .init = begin, .fini = free_cluster);

static void suspend(void)
{
	cut_off(3);
	pass(OVER_MS);
}

static void resume(void)
{
	guest->up = true;
	link_all(guest);
	pass(SOON_MS);
}

static struct ring_request access_to(uint32_t mode, uint16_t limit, uint32_t flags)
{
	struct ring_request r = make_request(limit ? REQUEST_PERMIT : REQUEST_ACQUIRE, 0, KEY, flags);

	r.mode = (uint8_t)mode;
	r.limit = limit;
	return r;
}

static void take_as(struct host *h, struct ring_request r)
{
	ask(h, r);
	pass(10);
	cr_assert(is_granted(h, &(struct ring_completion){ 0 }));
}

Test(spared_hosts, a_holder_keeps_an_unwanted_lock_across_voters_at_no_cost_and_goes_on)
{
	acquire(guest, sessions[3], KEY);
	take_as(guest, make_request(REQUEST_ACQUIRE, 0, STARTER, REQUEST_NAME));
	suspend();
	acquire(third, sessions[4], "other");
	change_voter();
	pass(OVER_MS);
	uint64_t written = batch.offset;

	(void)agent_wants_signs_of_life(voter->agent);
	pass(OVER_MS);
	cr_assert_eq(batch.offset, written);
	cr_assert_not(agent_wants_signs_of_life(voter->agent));
	cr_assert_eq(tables_host(&tables_names(tables(4))->table, 3)->silent_lease_ends_s, HOST_IS_SPARED);
	cr_assert(agent_keeps_starter(voter->agent, "node1"));
	resume();
	wait_for_lock(third);
	pass(OVER_MS);
	cr_assert(!is_ended() && leases_valid(guest->agent));
}

Test(spared_hosts, a_host_that_has_just_renewed_survives_a_pause_of_the_voter)
{
	acquire(guest, sessions[3], KEY);
	suspend();
	guest->up = true;
	link_all(guest);
	while (!leases_valid(guest->agent))
		pass(1);
	guest->up = false;
	now_ns += OVER_MS * NS_PER_MS;
	pass(SOON_MS);
	wait_for_lock(third);
	pass(SOON_MS);
	cr_assert_not(is_ended());
}

Test(spared_hosts, a_waiter_gets_the_lock_at_once_and_is_told_of_the_death)
{
	struct ring_completion grant;

	acquire(guest, sessions[3], KEY);
	suspend();
	wait_for_lock(third);
	pass(10);
	cr_assert(is_granted(third, &grant) && grant.flags & COMPLETION_DIED);
}

Test(spared_hosts, the_first_try_at_a_new_voter_gets_the_lock)
{
	acquire(guest, sessions[3], KEY);
	suspend();
	change_voter();
	ask(third, access_to(LOCK_MODE_EX, 0, REQUEST_TRY));
	pass(300);
	cr_assert(is_granted(third, &(struct ring_completion){ 0 }));
}

Test(spared_hosts, a_reader_stays_beside_readers_and_yields_to_the_try_of_a_writer)
{
	take_as(guest, access_to(LOCK_MODE_PR, 0, 0));
	suspend();
	take_as(third, access_to(LOCK_MODE_PR, 0, REQUEST_TRY));
	step(third, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = sessions[4] });
	pass(10);
	cr_assert_not(is_ended());
	take_as(fourth, access_to(LOCK_MODE_EX, 0, REQUEST_TRY));
}

Test(spared_hosts, a_permit_stays_while_another_is_free_and_yields_to_a_try_beside_a_living_holder)
{
	take_as(guest, access_to(LOCK_MODE_PR, 2, 0));
	suspend();
	take_as(third, access_to(LOCK_MODE_PR, 2, REQUEST_TRY));
	cr_assert_not(is_ended());
	take_as(third, access_to(LOCK_MODE_PR, 2, REQUEST_TRY));
}

Test(spared_hosts, a_host_does_not_lose_its_permit_to_its_own_waiter)
{
	take_as(guest, access_to(LOCK_MODE_PR, 2, 0));
	take_as(third, access_to(LOCK_MODE_PR, 2, 0));
	ask(guest, access_to(LOCK_MODE_PR, 2, 0));
	suspend();
	cr_assert_not(is_ended());
}

Test(spared_hosts, a_holder_may_wait_for_another_lock_until_somebody_is_behind_it)
{
	acquire(guest, sessions[3], "other");
	acquire(holder, sessions[2], KEY);
	wait_for_lock(guest);
	suspend();
	cr_assert_not(is_ended());
	wait_for_lock(third);
	cr_assert(is_ended());
}

Test(spared_hosts, a_host_with_a_users_name_is_not_spared)
{
	acquire(guest, sessions[3], KEY);
	take_as(guest, make_request(REQUEST_ACQUIRE, 0, "service", REQUEST_NAME));
	suspend();
	cr_assert(is_ended());
}

Test(spared_hosts, a_full_table_gets_its_rows_back)
{
	char key[16];

	acquire(guest, sessions[3], KEY);
	suspend();
	for (unsigned i = 0; i < 64; i++) {
		cr_assert_not(is_ended());
		snprintf(key, sizeof(key), "%u", i);
		ask(i % 2 ? third : fourth, make_request(REQUEST_ACQUIRE, 0, key, 0));
		(void)is_granted(i % 2 ? third : fourth, &(struct ring_completion){ 0 });
	}
	cr_assert(is_ended());
}

Test(spared_hosts, a_crowded_pool_gets_its_ids_back)
{
	acquire(guest, sessions[3], KEY);
	suspend();
	for (uint16_t host = HOSTS + 1; host <= POOL_CROWDED_ID; host++)
		proposals_add_own(voter->agent,
				  &(struct command){ .kind = COMMAND_HOST_UP, .host = host, .host_up.nonce = 1 });
	pass(SOON_MS);
	cr_assert(is_ended());
}

Test(spared_hosts, a_new_agent_state_gets_the_id)
{
	acquire(guest, sessions[3], KEY);
	suspend();
	agent_free(guest->agent);
	erase_memory(guest);
	start_agent(guest);
	resume();
	cr_assert(is_ended() && leases_valid(guest->agent));
}

/* ---- srun ---- */

static void name_as_job(struct host *h)
{
	strcpy(h->config.cluster, JOB_CLUSTER_PREFIX "0123456789abcdef");
}

Test(spared_hosts_of_a_job, a_holder_keeps_its_lock_until_the_first_try, .fini = free_cluster)
{
	prepare_host = name_as_job;
	ready(3, 64);
	sessions[2] = open_session(holder, 2);
	acquire(guest, open_session(guest, 3), KEY);
	first_incarnation = tables(3)->incarnation;
	suspend();
	cr_assert_not(is_ended());
	ask(holder, access_to(LOCK_MODE_EX, 0, REQUEST_TRY));
	pass(SOON_MS); /* a try first asks the silent host who holds the lock */
	cr_assert(is_granted(holder, &(struct ring_completion){ 0 }));
}

static void declare(uint32_t role)
{
	guest->rings[sessions[3]]->role = role;
	arena_announce(guest->memory.arena, guest->memory.tables, sessions[3]);
	pass(1);
}

Test(spared_hosts, the_lock_of_an_srun_lasts_70_s_however_often_the_voter_moves)
{
	acquire(guest, sessions[3], KEY);
	wait_for_lock(third);
	declare(SESSION_HAS_SRUN);
	cut_off(3);
	for (unsigned i = 0; i < 6; i++) {
		change_voter();
		pass(11300);
	}
	cr_assert_not(is_ended());
	pass(6000);
	cr_assert(is_ended());
}

Test(spared_hosts, an_srun_that_has_ended_delays_nothing)
{
	acquire(guest, sessions[3], KEY);
	wait_for_lock(third);
	declare(SESSION_HAS_SRUN);
	declare(0);
	suspend();
	cr_assert(is_ended());
}
