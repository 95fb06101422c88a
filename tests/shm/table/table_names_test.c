/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a reader of a name gets a consistent value, wherever the writer stops or dies. */
#define _GNU_SOURCE /* for the register names in step.h */
#include "tests/shm/table_space.h"

#include <setjmp.h>
#include <sys/wait.h>
#include <unistd.h>

#include "shm/state/host_table.h"
#include "shm/state/name_table.h"
#include "tests/shm/step.h"

#define KEY "scheduler", 9u

static struct space s;
static struct names *n;

static void up(void)
{
	s = space_new_in(MAP_PRIVATE);
	n = tables_names(s.t);
	for (uint16_t host = 1; host <= 2; host++) {
		host_table_up(s.t, NULL, host, host, 0, 0, host);
		name_table_host_changed(n, NULL, s.t, host);
	}
}

TestSuite(table_names, .init = up);

/* ---- test names, whose fields are all derived from `i`, so that a torn read shows ---- */

static uint32_t address_of(uint32_t i, char ret[ADDRESS_MAX + 1])
{
	uint32_t len = i * 37 % (ADDRESS_MAX + 1);

	memset(ret, 'a' + i % 26, len);
	ret[len] = '\0';
	return len;
}

static struct name_row row_of(uint32_t i, const struct lock_value *v)
{
	return (struct name_row){
		.delegation = v->delegation,
		.token = v->base + i,
		.start = i * 3ull,
		.opened = i * 5ull,
		.pid = i,
		.uid = i + 1,
		.mailbox = i + 2,
		.reason = (int32_t)i - 100,
		.retry_ms = i + 3,
		.state = NAME_READY,
		.failures = (uint8_t)i,
		.address_len = (uint16_t)(i * 37 % (ADDRESS_MAX + 1)),
	};
}

static bool is_whole(const struct name_seen *seen)
{
	struct name_row want = row_of(seen->row.pid, &seen->value);
	char address[ADDRESS_MAX + 1];

	address_of(seen->row.pid, address);
	want.seq = seen->row.seq;
	want.address = seen->row.address;
	return memcmp(&want, &seen->row, sizeof(want)) == 0 && strcmp(address, seen->address) == 0;
}

static struct lock_value value(void)
{
	return table_value(&n->table, table_find(&n->table, KEY));
}

static void acquire(struct undo *u, uint16_t host)
{
	const struct lock_request q = { .host = host, .mode = LOCK_MODE_EX, .incarnation = host };
	uint32_t row;

	name_table_acquire(n, u, &q, KEY, &row);
}

static void publish(struct undo *u, uint32_t i)
{
	struct lock_value v = value();
	struct name_row report = row_of(i, &v);
	char address[ADDRESS_MAX + 1];
	uint32_t row;

	address_of(i, address);
	name_table_publish(n, u, v.host, KEY, &report, address, &row);
}

static void release(struct undo *u)
{
	struct lock_value v = value();
	uint32_t row;

	name_table_release(n, u, v.host, KEY, &(const struct lock_release){ .delegation = v.delegation }, &row);
}

static int look(struct name_seen *ret)
{
	return name_table_read(n, KEY, ret, true);
}

/* ---- what is read ---- */

Test(table_names, a_name_is_read_with_its_process_and_address)
{
	struct name_seen seen;

	cr_assert_eq(look(&seen), 0, "nobody has it");
	acquire(NULL, 1);
	cr_assert_eq(look(&seen), 1);
	cr_assert_eq(seen.value.host, 1);
	cr_assert_eq(seen.row.state, 0, "its holder has said nothing yet");
	cr_assert_str_empty(seen.address);
	publish(NULL, 20);
	cr_assert_eq(look(&seen), 1);
	cr_assert(is_whole(&seen));
	cr_assert_eq(strlen(seen.address), 740);
	release(NULL);
	cr_assert_eq(look(&seen), 0);
}

Test(table_names, locks_and_names_with_one_key_do_not_meet)
{
	struct lock_value v;

	acquire(NULL, 1);
	cr_assert_eq(table_read(s.t, KEY, &v), 0);
}

Test(table_names, the_address_is_copied_for_those_who_want_it)
{
	struct name_seen seen = { .address = "mine" };

	acquire(NULL, 1);
	publish(NULL, 3);
	cr_assert_eq(name_table_read(n, KEY, &seen, false), 1);
	cr_assert_eq(seen.row.address_len, 3 * 37);
	cr_assert_str_eq(seen.address, "mine");
}

Test(table_names, names_are_read_row_by_row)
{
	struct name_seen seen;
	char key[KEY_MAX];
	uint32_t len;

	acquire(NULL, 2);
	publish(NULL, 7);
	cr_assert_eq(name_table_read_row(n, 1, key, &len, &seen), 1);
	cr_assert_eq(len, 9);
	cr_assert_eq(memcmp(key, "scheduler", 9), 0);
	cr_assert(is_whole(&seen));
	cr_assert_eq(name_table_read_row(n, 0, key, &len, &seen), 0);
	cr_assert_eq(name_table_read_row(n, 2, key, &len, &seen), 0);
	cr_assert_eq(name_table_read_row(n, n->table.n_rows + 1, key, &len, &seen), 0);
}

Test(table_names, readers_are_refused_while_a_copy_is_installed_or_things_are_put_right)
{
	struct name_seen seen;

	acquire(NULL, 1);
	n->table.ready = 0;
	cr_assert_eq(look(&seen), -ENETUNREACH);
	n->table.ready = 1;
	n->table.recoveries |= 1;
	cr_assert_eq(look(&seen), -EAGAIN);
}

Test(table_names, each_change_makes_another_version)
{
	struct name_seen seen;
	uint64_t versions[5];

	acquire(NULL, 1);
	for (unsigned i = 0; i < ARRAY_LEN(versions); i++) {
		cr_assert_eq(look(&seen), 1);
		versions[i] = name_version(&seen.value, &seen.row);
		cr_assert_neq(versions[i], 0);
		for (unsigned before = 0; before < i; before++)
			cr_assert_neq(versions[i], versions[before]);
		if (i == 2) { /* once, free the name's row and acquire it again */
			release(NULL);
			acquire(NULL, 1);
		} else {
			publish(NULL, i + 1);
		}
	}
	cr_assert_eq(name_version(&(const struct lock_value){ 0 }, &seen.row), 0);
}

/* ---- the writer stops at any instruction: a reader must wait, or see the old or the new name ---- */

static struct {
	void (*write)(void);
	unsigned whole, busy;
	bool bad;
} observer;

static void look_on(unsigned long step)
{
	struct name_seen seen;
	int rc = look(&seen);

	(void)step;
	observer.whole += rc == 1;
	observer.busy += rc == -EAGAIN;
	observer.bad |= rc == 1 ? seen.row.state && !is_whole(&seen) : rc != -EAGAIN && rc != 0;
}

static void publish_another(void)
{
	publish(&s.undo, 25);
}

static void hand_over(void)
{
	release(&s.undo);
	publish(&s.undo, 4);
}

static void play_writer(void (*write)(void))
{
	if (!STEP_WORKS)
		cr_skip_test("single steps need x86-64 and no ThreadSanitizer");
	acquire(NULL, 1);
	acquire(NULL, 2);
	publish(NULL, 13);
	write(); /* a first run resolves dynamic symbols, which must not be single-stepped */
	cr_assert(table_recover(s.t, &s.undo));
	memset(&observer, 0, sizeof(observer));
	step_through(write, look_on);
	cr_assert_not(observer.bad);
	cr_assert_gt(observer.whole, 50);
	cr_assert_gt(observer.busy, 50, "it was looked at while it changed");
}

Test(table_names, a_reader_beside_a_stopped_writer_sees_all_of_a_name_or_waits, .timeout = 120)
{
	play_writer(publish_another);
}

Test(table_names, what_a_holder_published_is_never_seen_as_the_next_ones, .timeout = 120)
{
	play_writer(hand_over);
}

/* ---- the reader stops at any instruction, while the writer continues in a copy of the memory ---- */

static struct {
	void (*meanwhile)(void);
	struct name_seen seen;
	int rc;
	volatile bool in_child, bad;
	volatile unsigned long at;
} stage;

static void stage_read(void)
{
	stage.rc = look(&stage.seen);
}

static void stage_look(unsigned long step)
{
	int status;
	pid_t pid;

	if (stage.bad || step % (STEP_STRIDE * 3))
		return;
	pid = fork();
	if (pid == 0) {
		stage.in_child = true;
		step_end();
		stage.meanwhile();
		return;
	}
	if (pid < 0 || waitpid(pid, &status, 0) != pid || !WIFEXITED(status) || WEXITSTATUS(status)) {
		stage.bad = true;
		stage.at = step;
	}
}

static void play_reader(void (*meanwhile)(void))
{
	unsigned long steps;

	if (!STEP_WORKS)
		cr_skip_test("single steps need x86-64 and no ThreadSanitizer");
	stage.meanwhile = meanwhile;
	stage_read(); /* a first run resolves dynamic symbols, which must not be single-stepped */
	steps = step_through(stage_read, stage_look);
	if (stage.in_child)
		_exit(!(stage.rc == 1 && is_whole(&stage.seen)));
	cr_assert_not(stage.bad, "stopped at instruction %lu of %lu", stage.at, steps);
	cr_assert_gt(steps, 100);
}

static void publish_twice(void)
{
	publish(NULL, 24); /* a new address, which moves to other storage cells */
	publish(NULL, 5);
}

Test(table_names, a_reader_never_sees_parts_of_two_reports, .timeout = 120)
{
	acquire(NULL, 1);
	publish(NULL, 4);
	play_reader(publish_twice);
}

static void next_holder(void)
{
	release(NULL);
	publish(NULL, 6);
}

Test(table_names, a_reader_never_mixes_two_holders, .timeout = 120)
{
	acquire(NULL, 1);
	acquire(NULL, 2);
	publish(NULL, 4);
	play_reader(next_holder);
}

/* A new agent rolls back the dead writer's change, and publishes other data under the same sequence number. */
static void recover_and_publish(void)
{
	table_recover(s.t, &s.undo);
	publish(NULL, 26);
}

Test(table_names, a_reader_is_not_fooled_by_a_seq_that_was_taken_back_and_given_again, .timeout = 120)
{
	acquire(NULL, 1);
	publish(NULL, 4);
	publish(&s.undo, 8); /* left uncommitted, as if the writer had died */
	play_reader(recover_and_publish);
}

static jmp_buf grave;
static unsigned saves_left;

static void die(void *context)
{
	(void)context;
	if (saves_left-- == 0)
		longjmp(grave, 1);
}

Test(table_names, what_a_dead_writer_left_is_as_it_was_when_a_successor_has_come)
{
	struct name_seen seen;
	volatile unsigned deaths;

	acquire(NULL, 1);
	publish(NULL, 4);
	s.undo.probe = die;
	for (deaths = 0;; deaths++) {
		saves_left = deaths;
		if (setjmp(grave) == 0) {
			publish(&s.undo, 8);
			break;
		}
		cr_assert_eq(look(&seen), deaths ? -EAGAIN : 1);
		cr_assert(table_recover(s.t, &s.undo));
		cr_assert_eq(look(&seen), 1);
		cr_assert(is_whole(&seen));
		cr_assert_eq(seen.row.pid, 4);
		assert_sound(s.t);
	}
	cr_assert_gt(deaths, 10);
}
