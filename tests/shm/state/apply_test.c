/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that each command is applied once, with the same result on every host, and completely or not at all. */
#include <criterion/criterion.h>
#include <setjmp.h>

#include "shm/state/level.h"
#include "shm/table/table_slots.h"
#include "tests/shm/state/command_name.h"
#include "tests/shm/state/state.h"

static struct state s;

static void up(void)
{
	state_init(&s, 8, 8, 16);
	for (uint16_t host = 1; host <= 4; host++)
		state_up(&s, host);
}

static void down(void)
{
	state_check(&s);
	state_release(&s);
}

TestSuite(apply, .init = up, .fini = down);

static struct effects acquire_in(uint16_t host, struct state_key key, uint8_t mode)
{
	struct command c = state_command_on(&s, COMMAND_ACQUIRE, host, key);

	c.mode = mode;
	return state_apply(&s, &c);
}

static struct effects acquire(uint16_t host, struct state_key key)
{
	return acquire_in(host, key, LOCK_MODE_EX);
}

static struct effects release(uint16_t host, struct state_key key, uint8_t flags)
{
	struct command c = state_command_on(&s, COMMAND_RELEASE, host, key);

	c.flags = flags;
	c.release.delegation = state_value(&s, key).delegation;
	c.release.used = 1;
	return state_apply(&s, &c);
}

/* Applies one SWEEP command, which frees the next batch of the locks of the host's ended incarnations, if any. */
static struct effects sweep(uint16_t host)
{
	struct command c = state_command(&s, COMMAND_SWEEP, host);

	return state_apply(&s, &c);
}

static bool swept(uint16_t host) { return tables_host(s.tables, host)->sweep == HOST_SWEPT; }

#define A state_key(0)

/* ---- a RELEASE by row ---- */

static struct effects release_row(uint16_t host, uint32_t row, uint64_t delegation)
{
	struct command c = state_command(&s, COMMAND_RELEASE, host);

	c.release.row = row;
	c.release.delegation = delegation;
	c.release.used = 3;
	return state_apply(&s, &c);
}

Test(apply, a_release_by_row_passes_the_lock_on_and_needs_the_level_of_its_release)
{
	uint32_t row = acquire(1, A).row;
	struct lock_value before = state_value(&s, A);

	acquire(2, A);
	cr_assert_eq(tables_level(s.tables), LEVEL_LOCKS);
	struct effects e = release_row(1, row, before.delegation);

	cr_assert_eq(e.outcome, LOCK_PASSED);
	cr_assert(e.n_grants == 1 && e.grants[0] == row);
	cr_assert_eq(state_value(&s, A).host, 2);
	cr_assert_eq(state_value(&s, A).base, before.base + 3);
	cr_assert_eq(tables_level(s.tables), LEVEL_WITNESS);
}

/* A pool's voter may revoke a delegation while its RELEASE is under way. */
Test(apply, a_release_by_row_leaves_the_next_lock_in_that_row_alone)
{
	struct state_key other = state_key(1);
	uint32_t row = acquire(1, A).row;
	uint64_t ended = state_value(&s, A).delegation;

	release(1, A, 0);
	cr_assert_eq(release_row(1, row, ended).outcome, LOCK_IGNORED, "the row is free");
	cr_assert_eq(acquire(1, other).row, row);
	uint64_t current = state_value(&s, other).delegation;
	struct effects e = release_row(1, row, ended);

	cr_assert(e.outcome == LOCK_IGNORED && e.row == 0);
	cr_assert_eq(release_row(2, row, current).outcome, LOCK_IGNORED, "another host");
	cr_assert_eq(release_row(1, UINT32_MAX, current).outcome, LOCK_IGNORED, "no such row");
	cr_assert_eq(state_value(&s, other).delegation, current);
	cr_assert_eq(release_row(1, row, current).outcome, LOCK_FREED);
}

/* ---- command numbers ---- */

Test(apply, a_command_takes_effect_once)
{
	struct command c = state_command_on(&s, COMMAND_ACQUIRE, 1, A);
	uint64_t hash;

	cr_assert_eq(state_apply(&s, &c).applied, APPLIED_DONE);
	release(1, A, 0);
	hash = tables_hash(s.tables);
	cr_assert_eq(state_apply(&s, &c).applied, APPLIED_REPEATED);
	cr_assert_eq(tables_hash(s.tables), hash);
}

Test(apply, a_command_ahead_or_of_an_older_life_is_ignored)
{
	struct command ahead = state_command_on(&s, COMMAND_ACQUIRE, 1, A), older = ahead;
	struct effects effects;

	ahead.number++;
	cr_assert_eq(state_apply(&s, &ahead).applied, APPLIED_REPEATED);
	state_up(&s, 1);
	effects = state_apply(&s, &older);
	cr_assert_eq(effects.applied, APPLIED_REPEATED);
	cr_assert_eq(effects.n_grants, 0);
	cr_assert_eq(s.tables->agreed.rows_used, 0);
}

Test(apply, a_refused_lock_counts_as_taken)
{
	acquire(1, A);
	acquire(2, A);
	cr_assert_eq(tables_host(s.tables, 2)->last_number, 1);
}

Test(apply, a_command_of_a_host_that_is_down_is_ignored)
{
	struct command c;
	struct effects effects;

	acquire(1, A);
	acquire(2, A);
	c = state_command_on(&s, COMMAND_RELEASE, 1, A);
	c.release.delegation = state_value(&s, A).delegation;
	state_down(&s, 1);
	effects = state_apply(&s, &c);
	cr_assert_eq(effects.applied, APPLIED_REPEATED);
	cr_assert_eq(effects.n_grants, 0);
	cr_assert_eq(state_value(&s, A).host, 1);
	cr_assert_eq(tables_host(s.tables, 1)->last_number, 1);
}

/* ---- FOUND and HOST_UP ---- */

static struct command found(uint64_t history)
{
	struct command c = state_command(&s, COMMAND_FOUND, 1);

	c.found.history = history;
	c.found.rows = s.tables->n_rows;
	c.found.cells = s.tables->n_cells;
	c.found.waits = s.tables->n_waits;
	return c;
}

Test(apply, a_cluster_is_founded_once)
{
	struct command first = found(5), second = found(6);

	cr_assert_eq(state_apply(&s, &first).applied, APPLIED_DONE);
	cr_assert_eq(s.tables->agreed.history, 5);
	cr_assert_eq(state_apply(&s, &second).applied, APPLIED_REPEATED);
	cr_assert_eq(s.tables->agreed.history, 5);
}

Test(apply, other_capacities_do_not_fit)
{
	struct command rows = found(5), cells = found(5), waits = found(5);

	rows.found.rows++;
	cells.found.cells++;
	waits.found.waits--;
	cr_assert_eq(state_apply(&s, &rows).applied, APPLIED_UNFIT);
	cr_assert_eq(state_apply(&s, &cells).applied, APPLIED_UNFIT);
	cr_assert_eq(state_apply(&s, &waits).applied, APPLIED_UNFIT);
	cr_assert_eq(s.tables->agreed.history, 0);
}

Test(apply, a_host_registers_at_its_slot_and_only_once)
{
	struct command c = state_command(&s, COMMAND_HOST_UP, 7);
	struct effects effects;

	c.host_up.nonce = 9;
	effects = state_apply(&s, &c);
	cr_assert_eq(effects.applied, APPLIED_DONE);
	cr_assert_eq(tables_host(s.tables, 7)->incarnation, s.slot);
	effects = state_apply(&s, &c);
	cr_assert_eq(effects.applied, APPLIED_REPEATED);
	cr_assert_eq(tables_host(s.tables, 7)->incarnation, s.slot - 1);
}

Test(apply, a_host_up_says_whose_heir_it_is)
{
	struct command c = state_command(&s, COMMAND_HOST_UP, 2);

	c.host_up.nonce = 99;
	c.host_up.expected = tables_host(s.tables, 2)->incarnation;
	cr_assert_eq(state_apply(&s, &c).applied, APPLIED_REPEATED);
	c.host_up.heir_of = tables_host(s.tables, 2)->nonce;
	cr_assert_eq(state_apply(&s, &c).applied, APPLIED_DONE);
	cr_assert_eq(tables_host(s.tables, 2)->incarnation, s.slot);
}

/* ---- LEADS and HOST_DOWN ---- */

Test(apply, the_highest_ballot_that_led_is_kept)
{
	state_leads(&s, 7);
	cr_assert_eq(s.tables->agreed.leads, 7);
	state_leads(&s, 5);
	cr_assert_eq(s.tables->agreed.leads, 7);
	apply_leads(s.tables, &s.undo, 9);
	cr_assert(undo_rollback(&s.undo));
	cr_assert_eq(s.tables->agreed.leads, 7);
}

Test(apply, a_host_is_declared_down_once)
{
	struct command c = state_command(&s, COMMAND_HOST_DOWN, 1);
	struct effects effects;

	acquire(1, A);
	acquire(2, A);
	effects = state_apply(&s, &c);
	cr_assert_eq(effects.applied, APPLIED_DONE);
	cr_assert_eq(effects.n_grants, 0, "that is the sweep's");
	cr_assert_eq(host_table_alive(s.tables, 1), 0);
	cr_assert_eq(state_apply(&s, &c).applied, APPLIED_REPEATED);
}

Test(apply, a_host_down_behind_a_later_leader_is_void)
{
	struct command c;

	state_leads(&s, 7);
	c = state_command(&s, COMMAND_HOST_DOWN, 1);
	state_leads(&s, 8);
	cr_assert_eq(state_apply(&s, &c).applied, APPLIED_REPEATED);
	cr_assert_neq(host_table_alive(s.tables, 1), 0);
	cr_assert(swept(1));
}

/* ---- what a caller learns ---- */

Test(apply, a_grant_is_reported_when_it_happens)
{
	struct effects effects = acquire(1, A);

	cr_assert_eq(effects.outcome, LOCK_GRANTED);
	cr_assert_eq(effects.n_grants, 1);
	cr_assert_eq(effects.grants[0], effects.row);
	effects = acquire(1, A);
	cr_assert_eq(effects.outcome, LOCK_GRANTED);
	cr_assert_eq(effects.n_grants, 0, "it had it already");
	effects = acquire(2, A);
	cr_assert_eq(effects.outcome, LOCK_QUEUED);
	cr_assert_eq(effects.n_grants, 0);
	effects = release(1, A, 0);
	cr_assert_eq(effects.outcome, LOCK_PASSED);
	cr_assert_eq(effects.n_grants, 1);
	cr_assert_eq(table_value(s.tables, effects.grants[0]).host, 2);
	effects = release(2, A, 0);
	cr_assert_eq(effects.outcome, LOCK_FREED);
	cr_assert_eq(effects.n_grants, 0);
	cr_assert_eq(effects.row, 0);
}

Test(apply, flags_reach_the_lock)
{
	struct command c;

	acquire(1, A);
	c = state_command_on(&s, COMMAND_ACQUIRE, 2, A);
	c.flags = COMMAND_TRY;
	cr_assert_eq(state_apply(&s, &c).outcome, LOCK_BUSY);
	release(1, A, COMMAND_DIED);
	cr_assert_eq(state_value(&s, A).flags, LOCK_DIED);
}

Test(apply, a_cancel_says_whether_there_was_something)
{
	struct command c;

	acquire(1, A);
	acquire(2, A);
	c = state_command_on(&s, COMMAND_CANCEL, 2, A);
	cr_assert_eq(state_apply(&s, &c).outcome, LOCK_FREED);
	c = state_command_on(&s, COMMAND_CANCEL, 2, A);
	cr_assert_eq(state_apply(&s, &c).outcome, LOCK_IGNORED);
}

/* ---- SWEEP ---- */

Test(apply, a_sweep_frees_what_the_older_life_held_and_nothing_else)
{
	struct effects effects;

	acquire(1, state_key(0));
	acquire(2, state_key(1));
	acquire(1, state_key(2));
	acquire(3, state_key(2));
	state_up(&s, 1);
	acquire(1, state_key(3));
	effects = sweep(1);
	cr_assert_eq(effects.applied, APPLIED_DONE);
	cr_assert_eq(effects.n_grants, 1);
	cr_assert_eq(table_value(s.tables, effects.grants[0]).host, 3);
	cr_assert_eq(state_value(&s, state_key(0)).host, 0);
	cr_assert_eq(state_value(&s, state_key(0)).flags, LOCK_DIED);
	cr_assert_eq(state_value(&s, state_key(1)).host, 2);
	cr_assert_eq(state_value(&s, state_key(2)).host, 3);
	cr_assert_eq(state_value(&s, state_key(3)).host, 1);
	cr_assert_eq(tables_host(s.tables, 1)->sweep, HOST_SWEPT);
}

Test(apply, a_host_that_is_down_is_swept_before_it_comes_again)
{
	acquire(1, state_key(0));
	acquire(1, state_key(2));
	acquire(3, state_key(2));
	state_down(&s, 1);
	cr_assert_eq(sweep(1).n_grants, 1);
	cr_assert_eq(state_value(&s, state_key(2)).host, 3);
	cr_assert_eq(state_value(&s, state_key(0)).flags, LOCK_DIED);
	cr_assert(swept(1));
	state_up(&s, 1);
	cr_assert(swept(1), "a life that is down is given nothing, so it stays swept");
}

Test(apply, who_is_swept_stays_so)
{
	cr_assert_eq(sweep(1).applied, APPLIED_REPEATED);
	cr_assert(swept(1));
}

Test(apply, who_never_registered_is_not_swept)
{
	struct command c = state_command(&s, COMMAND_SWEEP, 7);

	c.row = tables_host(s.tables, 7)->sweep = 1;
	cr_assert_eq(state_apply(&s, &c).applied, APPLIED_REPEATED);
	cr_assert_eq(tables_host(s.tables, 7)->sweep, 1);
}

static void big_with(uint32_t rows, uint32_t cells, uint32_t waits)
{
	state_release(&s);
	state_init(&s, rows, cells, waits);
	for (uint16_t host = 1; host <= 4; host++)
		state_up(&s, host);
}

static void big(uint32_t rows, uint32_t waits)
{
	big_with(rows, 8, waits);
}

Test(apply, one_sweep_frees_so_many)
{
	big(4096, 16);
	for (unsigned i = 0; i < 2 * SWEEP_FREES; i++)
		acquire(1, state_key_cells(i, 0));
	state_up(&s, 1);
	sweep(1);
	cr_assert_not(swept(1));
	cr_assert_eq(s.tables->agreed.died_count, SWEEP_FREES);
	cr_assert_eq(tables_host(s.tables, 1)->sweep, 1 + SWEEP_FREES);
	sweep(1);
	cr_assert(swept(1));
	cr_assert_eq(s.tables->agreed.died_count, 2 * SWEEP_FREES);
}

/* A new leader may propose its predecessor's SWEEP again. That copy must not sweep further rows. */
Test(apply, a_sweep_that_comes_twice_sweeps_once)
{
	struct command c;

	big(4096, 16);
	for (unsigned i = 0; i < 2 * SWEEP_FREES; i++)
		acquire(1, state_key_cells(i, 0));
	state_down(&s, 1);
	c = state_command(&s, COMMAND_SWEEP, 1);
	cr_assert_eq(state_apply(&s, &c).applied, APPLIED_DONE);
	cr_assert_eq(state_apply(&s, &c).applied, APPLIED_REPEATED);
	c.row += SWEEP_FREES + 1;
	cr_assert_eq(state_apply(&s, &c).applied, APPLIED_REPEATED, "nor does one that is ahead");
	cr_assert_eq(s.tables->agreed.died_count, SWEEP_FREES);
	cr_assert_eq(tables_host(s.tables, 1)->sweep, 1 + SWEEP_FREES);
}

Test(apply, one_sweep_looks_at_so_many)
{
	big(4096, 16);
	for (unsigned i = 0; i < SWEEP_ROWS; i++)
		acquire(2, state_key_cells(i, 0));
	acquire(1, state_key_cells(SWEEP_ROWS, 0));
	state_up(&s, 1);
	sweep(1);
	cr_assert_not(swept(1));
	cr_assert_eq(s.tables->agreed.died_count, 0);
	sweep(1);
	cr_assert(swept(1));
	cr_assert_eq(s.tables->agreed.died_count, 1);
}

/* Lets host 1 hold `frees` locks, and all other hosts wait for the last two. Then all hosts get new incarnations. */
static void worst_sweep(unsigned frees)
{
	big(4096, 4 * HOSTS_MAX);
	for (uint16_t host = 5; host < HOSTS_MAX; host++)
		state_up(&s, host);
	for (unsigned i = 0; i < frees; i++)
		acquire(1, state_key_cells(i, 0));
	for (unsigned i = frees - 2; i < frees; i++)
		for (uint16_t host = 2; host < HOSTS_MAX; host++)
			acquire(host, state_key_cells(i, 0));
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		state_up(&s, host);
}

Test(apply, one_sweep_passes_over_so_many_of_the_dead)
{
	worst_sweep(8);
	for (uint16_t host = 1; host < HOSTS_MAX; host++) /* all hosts queue for a third lock */
		acquire(host, state_key_cells(100, 0));
	sweep(1);
	cr_assert_eq(s.tables->agreed.died_count, 8);
	cr_assert_not(swept(1));
	sweep(1);
	cr_assert(swept(1));
}

static struct state_key key_in_bucket(uint32_t bucket, unsigned cells, unsigned nth)
{
	for (unsigned i = 0;; i++) {
		struct state_key k = state_key_cells(i, cells);

		if (bucket_home(s.tables, key_hash(k.bytes, k.len)) == bucket && nth-- == 0)
			return k;
	}
}

Test(apply, no_command_takes_more_undo_than_is_said)
{
	struct state_key keys[SWEEP_FREES];

	/* The worst case for the undo log. Each swept lock has one sharer, a key of three cells that overflowed its
	 * bucket, and a dead waiter. One entry before SWEEP_WAITS is reached, the sweep meets a queue of all hosts, all
	 * dead. */
	big_with(4096, 3 * SWEEP_FREES, 4 * HOSTS_MAX);
	for (uint16_t host = 5; host < HOSTS_MAX; host++)
		state_up(&s, host);
	for (unsigned i = 0; i < SWEEP_FREES; i++) {
		for (unsigned n = 0; n < BUCKET_SLOTS; n++)
			acquire(3, key_in_bucket(2 * i, 0, n));
		keys[i] = key_in_bucket(2 * i, 3, 0);
		acquire_in(1, keys[i], LOCK_MODE_PR);
		cr_assert_eq(tags_reach(tables_buckets(s.tables)[2 * i].tags), 1);
	}
	for (unsigned i = 0; i < SWEEP_FREES - 2; i++)
		acquire(2, keys[i]);
	for (uint16_t host = 2; host < 2 + SWEEP_WAITS - SWEEP_FREES - (SWEEP_FREES - 2); host++)
		acquire(host, keys[SWEEP_FREES - 2]);
	for (uint16_t host = 2; host < HOSTS_MAX; host++)
		acquire(host, keys[SWEEP_FREES - 1]);
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		state_up(&s, host);
	s.words = 0;
	sweep(1);
	cr_assert_eq(s.tables->agreed.rows_used, SWEEP_FREES * BUCKET_SLOTS);
	cr_assert_eq(s.tables->agreed.waits_used, 0);
	cr_assert_leq(s.words, APPLY_UNDO_WORDS);
	cr_assert_gt(s.words, APPLY_UNDO_WORDS - APPLY_UNDO_WORDS / 16, "and the number is no guess");
}

/* Granting a lock to as many waiters as the worst sweep removes must also fit into the undo log. */
Test(apply, all_hosts_that_wait_to_share_are_let_in_by_one_command)
{
	struct effects effects;
	struct lock_hold hold;

	big(8, HOSTS_MAX);
	for (uint16_t host = 5; host < HOSTS_MAX; host++)
		state_up(&s, host);
	acquire(1, A);
	for (uint16_t host = 2; host < HOSTS_MAX; host++)
		acquire_in(host, A, LOCK_MODE_PR);
	s.words = 0;
	effects = release(1, A, 0);
	cr_assert_eq(effects.outcome, LOCK_PASSED);
	cr_assert_eq(effects.n_grants, 1);
	cr_assert_eq(effects.delegations, 1);
	cr_assert_eq(state_value(&s, A).holders, HOSTS_MAX - 2);
	for (uint16_t host = 2; host < HOSTS_MAX; host++) {
		cr_assert(lock_table_hold(s.tables, effects.grants[0], host, &hold));
		cr_assert_eq(hold.delegation, effects.delegations + host - 1, "in their order, and as new ones");
	}
	cr_assert_leq(s.words, APPLY_UNDO_WORDS);
}

/* Host 1 shares a lock, host 2 waits to write, and all others wait behind it to share. The sweep of host 2 grants the
 * lock to them all. */
Test(apply, a_sweep_that_lets_all_hosts_in_keeps_to_the_undo_log)
{
	struct effects effects;

	big(8, 4 * HOSTS_MAX);
	for (uint16_t host = 5; host < HOSTS_MAX; host++)
		state_up(&s, host);
	for (unsigned i = 0; i < 3; i++) {
		acquire_in(1, state_key_cells(i, 0), LOCK_MODE_PR);
		for (uint16_t host = 2; host < HOSTS_MAX; host++)
			acquire_in(host, state_key_cells(i, 0), host == 2 ? LOCK_MODE_EX : LOCK_MODE_PR);
	}
	state_down(&s, 2);
	s.words = 0;
	effects = sweep(2);
	cr_assert_eq(effects.n_grants, 2, "one before the bound, and the one that passes it");
	cr_assert_leq(s.words, APPLY_UNDO_WORDS);
	cr_assert_not(swept(2));
	cr_assert_eq(sweep(2).n_grants, 1);
	cr_assert(swept(2));
	for (unsigned i = 0; i < 3; i++)
		cr_assert_eq(state_value(&s, state_key_cells(i, 0)).holders, HOSTS_MAX - 2);
}

/* ---- suspended guests ---- */

/* Returns the REVOKE that has the effect of this RELEASE or CANCEL. */
static struct command revoke_like(const struct command *own)
{
	struct command c = { .kind = COMMAND_REVOKE,
			     .host = own->host,
			     .names = own->names,
			     .incarnation = own->incarnation,
			     .key_len = own->key_len };

	c.release.delegation = own->kind == COMMAND_RELEASE ? own->release.delegation : 0;
	memcpy(c.key, own->key, own->key_len);
	return c;
}

static struct command revoke_of(uint16_t host, uint64_t delegation)
{
	struct command own = state_command_on(&s, COMMAND_RELEASE, host, A);

	own.release.delegation = delegation;
	return revoke_like(&own);
}

static struct command witness_of(uint16_t host)
{
	struct command c = state_command(&s, COMMAND_WITNESS, host);

	c.witness = (struct witness_address){ .port = host, .n_ips = 1 };
	return c;
}

Test(apply, a_revoked_grant_passes_on_with_its_tokens_and_the_death_before_it)
{
	for (uint16_t host = 1; host <= 3; host++)
		acquire(host, A);
	release(1, A, COMMAND_DIED);
	struct lock_value revoked = state_value(&s, A);
	struct command c = revoke_of(2, revoked.delegation);
	uint64_t last_number = tables_host(s.tables, 2)->last_number;

	cr_assert_eq(state_apply(&s, &c).outcome, LOCK_PASSED);
	cr_assert_eq(state_value(&s, A).host, 3);
	cr_assert_eq(state_value(&s, A).base, revoked.base);
	cr_assert(state_value(&s, A).flags & LOCK_DIED);
	cr_assert_eq(tables_host(s.tables, 2)->last_number, last_number);
	cr_assert_eq(state_apply(&s, &c).outcome, LOCK_IGNORED);
}

Test(apply, a_revoke_ends_only_the_wait_of_the_incarnation_that_it_names)
{
	struct command outdated = revoke_of(2, 0);

	state_up(&s, 2);
	acquire(1, A);
	acquire(2, A);
	cr_assert_eq(state_apply(&s, &outdated).applied, APPLIED_REPEATED);
	cr_assert_eq(state_value(&s, A).waiting, 1);
	for (uint16_t host = 1; host <= 2; host++) {
		struct command c = revoke_of(host, 0);

		state_apply(&s, &c);
	}
	cr_assert_eq(state_value(&s, A).waiting, 0);
	cr_assert_eq(state_value(&s, A).host, 1);
}

/* ---- determinism ---- */

struct death {
	jmp_buf here;
	uint64_t left; /* saves to the undo log until the simulated death */
};

static void count_down(void *context)
{
	struct death *death = context;

	if (death->left-- == 0)
		longjmp(death->here, 1);
}

/* Applies a command repeatedly, with a simulated death after the n-th save to the undo log, until it completes. */
static unsigned apply_with_deaths(struct state *victim, const struct command *c, uint64_t before)
{
	volatile unsigned deaths = 0;
	struct death death;

	victim->undo.probe = count_down;
	victim->undo.probe_context = &death;
	for (;;) {
		struct effects effects;

		death.left = deaths;
		if (setjmp(death.here) == 0) {
			apply_command(victim->tables, &victim->undo, c, victim->slot + 1, &effects);
			break;
		}
		deaths++;
		cr_assert(table_recover(victim->tables, &victim->undo));
		cr_assert_eq(tables_hash(victim->tables), before);
	}
	victim->undo.probe = NULL;
	victim->slot++;
	state_commit(victim);
	return deaths;
}

Test(apply, equal_commands_make_equal_tables_whatever_happens_in_between)
{
	struct state copied, killed;
	uint64_t random = 7, deaths = 0, refills = 0;
	bool changed_kind[COMMAND_END] = { false };

	state_release(&s);
	state_init(&s, 8, 8, 16);
	state_init(&copied, 8, 8, 16);
	state_init(&killed, 8, 8, 16);
	for (unsigned i = 0; i < 8000; i++) {
		struct command c = i % 8 < 5 ? state_random(&s, &random, 6, 16) : state_random_name(&s, &random, 6, 12);
		uint64_t hash, before;

		if (i % 64 == 7 || i % 64 == 8)
			c = (struct command){ .kind = COMMAND_EXPIRE_DEATHS, .host = 1, .names = i % 2, .keep = i % 3 };
		if (i % 16 == 3 || i % 16 == 4)
			c = (struct command){ .kind = COMMAND_EXPIRE_WAITERS, .host = 1, .names = i % 2, .row = i / 16 % 10 };
		if (c.kind == COMMAND_RELEASE && !c.names && i % 8 == 2) {
			uint64_t delegation = c.release.delegation;

			c.kind = COMMAND_REFILL;
			c.flags = 0;
			c.refill.delegation = delegation;
			c.refill.count = LOCK_SHARED_RANGE + i;
		}
		if ((c.kind == COMMAND_RELEASE || c.kind == COMMAND_CANCEL) && i % 5 == 0)
			c = revoke_like(&c);
		if (i % 64 == 9)
			c = witness_of((uint16_t)(1 + i % 5));
		if (i % 100 == 50) { /* a new leader begins, sometimes with an outdated ballot */
			uint64_t ballot = i / 50 - i % 3;

			state_leads(&s, ballot);
			state_leads(&copied, ballot);
			state_leads(&killed, ballot);
		}
		before = tables_hash(s.tables);
		refills += state_apply(&s, &c).outcome == LOCK_GRANTED && c.kind == COMMAND_REFILL;
		hash = tables_hash(s.tables);
		changed_kind[c.kind] |= hash != before;

		if (i % 1000 == 500) { /* as if this replica had fallen behind the log, it gets a snapshot */
			state_copy(&copied, &s);
			cr_assert_eq(tables_hash(copied.tables), hash);
		} else {
			state_apply(&copied, &c);
		}
		deaths += apply_with_deaths(&killed, &c, before);
		cr_assert_eq(tables_hash(copied.tables), hash, "step %u, %s, copied", i, command_name(c.kind));
		cr_assert_eq(tables_hash(killed.tables), hash, "step %u, %s, killed", i, command_name(c.kind));
		if (i % 100 == 0) {
			state_check(&s);
			state_check(&copied);
			state_check(&killed);
		}
	}
	for (uint8_t kind = COMMAND_FOUND; kind <= COMMAND_STOP; kind++)
		cr_assert(changed_kind[kind], "%s never did anything", command_name(kind));
	cr_assert(changed_kind[COMMAND_EXPIRE_DEATHS] && changed_kind[COMMAND_EXPIRE_WAITERS]);
	cr_assert(changed_kind[COMMAND_WITNESS] && changed_kind[COMMAND_REVOKE]);
	cr_assert_gt(refills, 20);
	cr_assert_gt(deaths, 20000);
	state_release(&copied);
	state_release(&killed);
}
