/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>
#include <string.h>
#include <sys/mman.h>

#include "bench/peers/cell.h"
#include "bench/peers/exclusion.h"

static struct {
	uint32_t next, served; /* a ticket lock */
	uint32_t repeated_keys;
} * shared;

static void share(void)
{
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	cr_assert_neq(shared, MAP_FAILED);
}

TestSuite(cell, .init = share);

static bool open_nothing(struct worker *w, enum work work)
{
	(void)w, (void)work;
	return true;
}

static bool do_nothing(struct worker *w, const char *key)
{
	(void)w, (void)key;
	return true;
}

static bool take_ticket(struct worker *w, const char *key)
{
	uint32_t ticket = add_acq_rel(&shared->next, 1u);

	(void)w, (void)key;
	while (load_acquire(&shared->served) != ticket)
		sleep_ns(50 * NS_PER_US);
	return true;
}

static bool serve_next(struct worker *w, const char *key)
{
	(void)w, (void)key;
	add_acq_rel(&shared->served, 1u);
	return true;
}

/* Fresh keys of one program rise, so a key that does not rise may have been used. */
static bool expect_fresh(struct worker *w, const char *key)
{
	static char last[PEER_KEY + 1];

	(void)w;
	shared->repeated_keys += strlen(key) != PEER_KEY || strcmp(key, last) <= 0;
	snprintf(last, sizeof(last), "%s", key);
	return true;
}

static const struct peer ticket = {
	.name = "ticket", .open = open_nothing, .acquire = take_ticket, .release = serve_next
};

Test(cell, a_lock_that_excludes_passes_the_check)
{
	struct peer_status status = { 0 };

	cr_assert(peer_prepare(&ticket, 0, &status), "%s", status.why);
}

Test(cell, a_lock_that_excludes_nobody_fails_the_check)
{
	const struct peer broken = {
		.name = "broken", .open = open_nothing, .acquire = do_nothing, .release = do_nothing
	};
	struct peer_status status = { 0 };

	cr_assert_not(peer_prepare(&broken, 0, &status));
	cr_assert_eq(status.state, PEER_FAILED);
	cr_assert_str_eq(status.why, EXCLUSION_BROKEN);
}

Test(cell, a_program_that_takes_the_hot_key_again_counts_once)
{
	struct cell c = { .peer = &ticket, .work = WORK_HOT, .programs = 1 };

	cell_begin(&c);
	while (shared->served < 100)
		cr_assert(cell_turn(&c, 0, NS_PER_MS));
	cr_assert_eq(series_done(c.series), 1);
	series_free(cell_end(&c));
}

Test(cell, no_fresh_key_comes_twice)
{
	const struct peer fresh = {
		.name = "fresh", .open = open_nothing, .acquire = expect_fresh, .release = do_nothing
	};
	struct cell c = { .peer = &fresh, .work = WORK_COLD, .programs = 1 };

	cell_begin(&c);
	while (series_done(c.series) < 2000)
		cr_assert(cell_turn(&c, 0, NS_PER_MS));
	cr_assert_eq(shared->repeated_keys, 0);
	series_free(cell_end(&c));
}
