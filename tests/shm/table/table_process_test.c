/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the fast lookup from a name to its process, also when the name changes its holder at any instruction. */
#define _GNU_SOURCE /* for the register names in step.h */
#include "shm/table/table_process.h"
#include "tests/shm/table_space.h"

#include "shm/state/host_table.h"
#include "shm/state/name_table.h"
#include "tests/shm/step.h"

#define KEY "scheduler", 9u
#define OTHER "collector", 9u
#define MOVED 21u /* the process on the second host */

static struct {
	struct space s;
	struct names *n;
	void (*meanwhile)(void);
	unsigned long at; /* the instruction after which `meanwhile` runs */
	bool found;
	struct name_process is;
} stage;

static void begin(void)
{
	stage.s = space_new();
	stage.n = tables_names(stage.s.t);
	for (uint16_t host = 1; host <= 2; host++) {
		host_table_up(stage.s.t, NULL, host, host, 0, 0, host);
		name_table_host_changed(stage.n, NULL, stage.s.t, host);
	}
}

static void acquire(const char *key, uint32_t len, uint16_t host)
{
	const struct lock_request q = { .host = host, .mode = LOCK_MODE_EX, .incarnation = host };
	uint32_t row;

	name_table_acquire(stage.n, NULL, &q, key, len, &row);
}

/* Publishes a process whose fields are all derived from its pid, so that a torn read shows. */
static void publish(const char *key, uint32_t len, uint32_t pid, enum name_state state)
{
	struct lock_value v = table_value(&stage.n->table, table_find(&stage.n->table, key, len));
	const struct name_row report = { .delegation = v.delegation,
					 .token = v.base + pid,
					 .start = pid * 3ull,
					 .pid = pid,
					 .mailbox = pid + 2,
					 .state = (uint8_t)state };
	uint32_t row;

	name_table_publish(stage.n, NULL, v.host, key, len, &report, "", &row);
}

static void release(const char *key, uint32_t len)
{
	struct lock_value v = table_value(&stage.n->table, table_find(&stage.n->table, key, len));
	uint32_t row;

	name_table_release(stage.n, NULL, v.host, key, len, &(const struct lock_release){ .delegation = v.delegation },
			   &row);
}

static void look(void)
{
	stage.found = table_process_lookup(stage.n, KEY, &stage.is);
}

Test(table_process, short_name_leads_to_its_process)
{
	begin();
	look();
	cr_expect_not(stage.found, "nobody has it");
	acquire(KEY, 2);
	look();
	cr_expect_not(stage.found, "its holder has said nothing yet");
	publish(KEY, 20, NAME_READY);
	look();
	cr_assert(stage.found);
	cr_expect_eq(stage.is.pid, 20);
	cr_expect_eq(stage.is.start, 60);
	cr_expect_eq(stage.is.mailbox, 22);
	cr_expect_eq(stage.is.host, 2);
	cr_expect_eq(stage.is.incarnation, 2);
	cr_expect_eq(stage.is.token, table_value(&stage.n->table, table_find(&stage.n->table, KEY)).base + 20);
	release(KEY);
	look();
	cr_expect_not(stage.found, "what was published has ended with its delegation");
}

Test(table_process, program_that_waits_to_be_started_again_is_none)
{
	begin();
	acquire(KEY, 1);
	publish(KEY, 20, NAME_WAITING);
	look();
	cr_expect_not(stage.found);
}

Test(table_process, nothing_is_found_while_things_are_put_right)
{
	begin();
	acquire(KEY, 1);
	publish(KEY, 20, NAME_READY);
	stage.n->table.recoveries = 1;
	look();
	cr_expect_not(stage.found);
	stage.n->table.recoveries = 2;
	names_published(stage.n, table_find(&stage.n->table, KEY))->seq++;
	look();
	cr_expect_not(stage.found, "its writer stands still");
}

/* ---- changes during a lookup ---- */

static void act(unsigned long n)
{
	if (n == stage.at)
		stage.meanwhile();
}

static bool is_whole(void)
{
	return stage.is.start == stage.is.pid * 3ull && stage.is.mailbox == stage.is.pid + 2 &&
	       stage.is.host == (stage.is.pid == MOVED ? 2 : 1) && stage.is.incarnation == stage.is.host;
}

/* Runs `meanwhile` at many points of a lookup in turn. The process that is found must have held the name at some
 * instant. A load and its use take several instructions, so it is enough to try every few. */
static void play(void (*meanwhile)(void))
{
	unsigned long n = 1, found = 0;

	if (!STEP_WORKS)
		cr_skip_test("single steps need x86-64 and no ThreadSanitizer");
	stage.meanwhile = meanwhile;
	for (unsigned long at = 0; at < n; at += 2 + STEP_STRIDE) {
		begin();
		acquire(KEY, 1);
		publish(KEY, 20, NAME_READY);
		look(); /* a first run resolves dynamic symbols, which must not be single-stepped */
		stage.at = at;
		n = step_through(look, act);
		cr_assert(!stage.found || (is_whole() && stage.is.pid != 99), "behind instruction %lu of %lu: pid %u",
			  at, n, stage.is.pid);
		found += stage.found;
	}
	cr_expect_gt(n, 50, "the steps were really taken");
	cr_expect_gt(found, 1, "what comes late is in nobody's way");
}

static void name_goes_to_another_host(void)
{
	release(KEY);
	acquire(KEY, 2);
	publish(KEY, MOVED, NAME_READY);
}

Test(table_process, two_holders_are_never_mixed)
{
	play(name_goes_to_another_host);
}

static void another_process_is_published(void)
{
	publish(KEY, 30, NAME_READY);
}

Test(table_process, nor_are_two_processes_of_one_holder)
{
	play(another_process_is_published);
}

/* Writes the row twice. It alternates between two copies of its value, so the reader's copy becomes current again. */
static void delegation_ends_and_begins(void)
{
	uint32_t row = table_find(&stage.n->table, KEY);
	const struct lock_value other = { .delegation = 9, .host = 2, .incarnation = 2 };

	table_set(&stage.n->table, NULL, row, &other);
	table_set(&stage.n->table, NULL, row, &other);
}

Test(table_process, nor_are_two_delegations)
{
	play(delegation_ends_and_begins);
}

static void row_goes_to_another_name(void)
{
	release(KEY);
	acquire(OTHER, 2);
	publish(OTHER, 99, NAME_READY);
}

Test(table_process, process_of_another_name_is_not_told_when_the_row_went_there)
{
	play(row_goes_to_another_name);
}
