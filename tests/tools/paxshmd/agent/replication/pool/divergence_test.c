/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a guest which has applied slots that the journal has lost is detected, and that no other guest is. */
#include "tests/tools/paxshmd/agent/replication/pool/pool_rig.h"

static struct host *const witness = &hosts[2], *const other = &hosts[3];
static uint64_t saved_file[ARRAY_LEN(file)], saved_size;

static void begin(void)
{
	listen_for = "event=guest.diverged host=2 ";
	start_pool();
}

TestSuite(divergence, .init = begin, .fini = free_cluster);

static void save_journal(void)
{
	memcpy(saved_file, file, batch.offset);
	saved_size = batch.offset;
}

/* Starts the next voter from the journal. Like a real one, it becomes the leader before it accepts links. */
static void next_voter(void)
{
	cr_assert_eq(read_in_new_voter(), 0);
	settle();
	link_all(voter);
	pass(5);
}

static void next_voter_with_saved_journal(void)
{
	memcpy(file, saved_file, saved_size);
	batch.offset = saved_size;
	next_voter();
}

static void come_back(struct host *h)
{
	h->up = true;
	link_to(h, 1);
	pass(20);
}

static void restart(struct host *h)
{
	cut_off(h->config.self);
	agent_free(h->agent);
	start_agent(h);
}

/* Acquires `n` new keys, each of which takes one slot of the log. */
static void take_keys(struct host *h, unsigned n)
{
	static unsigned number;
	uint32_t slot = agent_has_session(h->agent, 1) ? 1 : open_session(h, 1);
	char key[16];

	while (n--) {
		snprintf(key, sizeof(key), "key %u", number++);
		acquire(h, slot, key);
	}
}

static void choose_until(uint64_t slot)
{
	uint32_t session = open_session(other, 2);

	while (tables(1)->agreed.applied < slot) {
		acquire_and_release(other, session, KEY);
		settle();
	}
}

/* Adds `n` slots that only the witness sees. The witness is then cut off, and the next voter starts without them. */
static void lose_slots(unsigned n)
{
	cut_off(3);
	save_journal();
	take_keys(witness, n);
	cut_off(2);
	next_voter_with_saved_journal();
	come_back(other);
}

static void assert_told(void)
{
	cr_assert_gt(witness->fatals, 0);
	cr_assert_eq(tables(2)->deadline_boot_ns, 0);
	cr_assert_eq(other->fatals + voter->fatals, 0);
}

static void assert_found_out(void)
{
	come_back(witness);
	cr_assert_eq(voter->heard, 1);
	assert_told();
}

static void assert_unharmed(uint64_t incarnation)
{
	pass(LEASE_MS + LEASE_MS / 2);
	equal_tables();
	cr_assert_eq(witness->fatals + other->fatals + voter->heard, 0);
	cr_assert_eq(tables(2)->incarnation, incarnation);
	cr_assert_gt(tables(2)->deadline_boot_ns, now_ns);
}

/* ---- guests that have applied lost slots ---- */

Test(divergence, a_guest_that_is_ahead_of_the_voter_is_found_out)
{
	lose_slots(8);
	cr_assert_gt(tables(2)->agreed.applied, tables(1)->agreed.applied);
	assert_found_out();
}

Test(divergence, so_is_one_whose_only_lost_slot_now_has_the_leads_of_the_next_voter)
{
	lose_slots(1);
	assert_found_out();
}

Test(divergence, so_is_one_when_the_voter_has_chosen_more_slots)
{
	lose_slots(4);
	choose_until(tables(2)->agreed.applied + 4);
	assert_found_out();
}

Test(divergence, so_is_one_that_is_behind_a_snapshot_of_a_later_voter)
{
	lose_slots(4);
	choose_until(tables(2)->agreed.applied + 2 * n_log_slots);
	for (unsigned i = 0; i < 20; i++)
		next_voter();
	assert_found_out();
}

Test(divergence, so_is_one_when_the_voter_uses_the_same_ballot_for_as_many_slots)
{
	cut_off(3);
	save_journal();
	next_voter();
	take_keys(witness, 1);
	cut_off(2);
	next_voter_with_saved_journal();
	come_back(other);
	take_keys(other, 1);
	cr_assert_eq(tables(2)->agreed.leads, tables(1)->agreed.leads);
	cr_assert_eq(tables(2)->agreed.applied, tables(1)->agreed.applied);
	assert_found_out();
}

static void begin_to_install_snapshot(void)
{
	witness->config.snapshot_part = 64;
	restart(witness);
	choose_until(tables(1)->agreed.applied + 2 * n_log_slots);
	witness->up = true;
	link_to(witness, 1);
	for (unsigned ms = 0; tables(2)->ready; ms += 5) {
		cr_assert_lt(ms, LEASE_MS);
		pass(5);
	}
}

Test(divergence, so_is_one_that_is_installing_a_lost_snapshot)
{
	save_journal();
	begin_to_install_snapshot();
	cut_off(2);
	cut_off(3);
	next_voter_with_saved_journal();
	come_back(witness);
	pass(LEASE_MS / 2);
	cr_assert_eq(voter->heard, 1);
	assert_told();
}

Test(divergence, its_other_locks_are_freed_only_when_its_lease_has_ended)
{
	uint64_t deadline_ns;

	lose_slots(4);
	deadline_ns = tables(2)->deadline_boot_ns;
	assert_found_out();
	cut_off(2);
	while (host_table_alive(tables(1), 2))
		pass(5);
	cr_assert_geq(now_ns, deadline_ns);
}

Test(divergence, a_guest_that_was_found_out_keeps_its_lease_although_the_tables_show_no_lock_of_it)
{
	lose_slots(8);
	assert_found_out();
	cut_off(2);
	pass(LEASE_MS / 2);
	cr_assert(host_table_alive(tables(1), 2));
	cr_assert_not(guest_is_missing(voter->agent, 2), "a command of another host would end it");
}

/* ---- other guests ---- */

Test(divergence, guests_that_are_up_to_date_or_behind_keep_their_locks_over_many_voters)
{
	uint64_t incarnation = tables(2)->incarnation, random = 1;

	take_keys(witness, 2);
	for (unsigned i = 0; i < AUTHORS_MAX / 2 + 50; i++) {
		next_voter();
		if (random_next(&random) % 4 == 0)
			restart(witness);
		if (random_next(&random) % 4 == 0)
			cut_off(2);
		else if (random_next(&random) % 4 == 0)
			come_back(witness);
	}
	come_back(witness);
	assert_unharmed(incarnation);
}

Test(divergence, so_does_one_that_has_missed_more_voters_than_the_journal_remembers)
{
	uint64_t incarnation = tables(2)->incarnation;

	take_keys(witness, 2);
	cut_off(2);
	for (unsigned i = 0; i < AUTHORS_MAX / 2 + 2; i++)
		next_voter();
	come_back(witness);
	assert_unharmed(incarnation);
}

static uint64_t missing_slot;

static bool has_missing_slot(const struct frame *f)
{
	struct paxos_entry entries[PAXOS_WINDOW_MAX];
	struct paxos_message m;

	return wire_type_of(f->bytes) == WIRE_PAXOS && wire_get_paxos(f->bytes, f->len, &m, entries, 2048) >= 0 &&
	       m.n_entries && entries[0].slot == missing_slot && f->to == 2;
}

Test(divergence, lost_slots_that_a_guest_has_stored_beyond_a_gap_are_never_applied)
{
	uint64_t incarnation = tables(2)->incarnation;

	save_journal();
	missing_slot = tables(1)->agreed.applied + 1;
	is_lost = has_missing_slot;
	take_keys(other, 4);
	pass(100);
	is_lost = NULL;
	cut_off(3);
	n_hosts = 2; /* leave out host 3, which was lost together with the voter */
	next_voter_with_saved_journal();
	assert_unharmed(incarnation);
	n_hosts = 3;
}

Test(divergence, nor_are_those_that_it_has_stored_behind_a_snapshot)
{
	uint64_t incarnation = tables(2)->incarnation;

	begin_to_install_snapshot();
	save_journal();
	take_keys(other, 4);
	cr_assert(!tables(2)->ready && agent_snapshots(witness->agent).learnt >= 4);
	cut_off(3);
	n_hosts = 2;
	next_voter_with_saved_journal();
	assert_unharmed(incarnation);
	n_hosts = 3;
}

/* ---- a guest whose HISTORY is lost ---- */

static bool is_comparison(const struct frame *f)
{
	struct reader fields;

	return frame_open(f->bytes, f->len, &fields) == MSG_HISTORY;
}

Test(divergence, a_guest_itself_notices_a_slot_of_another_ballot)
{
	is_lost = is_comparison;
	lose_slots(4);
	choose_until(tables(2)->agreed.applied + 1);
	come_back(witness);
	assert_told();
}

Test(divergence, a_guest_itself_notices_a_snapshot_without_its_commands)
{
	is_lost = is_comparison;
	cut_off(3);
	save_journal();
	acquire_and_release(witness, open_session(witness, 1), KEY);
	settle();
	cut_off(2);
	next_voter_with_saved_journal();
	come_back(other);
	choose_until(tables(2)->agreed.applied + 2 * n_log_slots);
	come_back(witness);
	pass(200);
	assert_told();
}
