/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the calls paxshm_each_*(). tests/cluster/tools/each_test.sh has the rules that paxctl shows. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/each/each.h"
#include "lib/each/each_team.h"
#include "lib/once/record.h"
#include "tests/lib/one_session.h"

static char folder[] = "/tmp/paxshm-each-test-XXXXXX";
static const char *const items[] = { "a", "b", "a", "c" };
static struct paxshm_each_options options = {
	.size = sizeof(options), .items = items, .n_items = 4, .output = "out/{}"
};
static struct paxshm_piece piece = PAXSHM_INIT(piece);

static void start(void)
{
	start_session();
	cr_assert(mkdtemp(folder) && chdir(folder) == 0);
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *)
{
	return remove(path);
}

static void stop(void)
{
	stop_session();
	nftw(folder, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

TestSuite(each, .init = start, .fini = stop, .timeout = 60);

static paxshm_each *open_worker(paxshm_session *s)
{
	paxshm_each *each;

	cr_assert_eq(paxshm_each_open(s, &options, &each), 0, "%s", paxshm_open_reason());
	return each;
}

static void take(paxshm_each *each, const char *item)
{
	cr_assert_eq(paxshm_each_next(each, 0, &piece), 1);
	cr_assert_str_eq(piece.item, item);
}

static void finish(paxshm_each *each, const char *item)
{
	take(each, item);
	cr_assert_eq(paxshm_each_done(each), 0);
}

static void expect_undone(paxshm_each *each, uint32_t *cursor, const char *item, uint32_t state)
{
	cr_assert_eq(paxshm_each_next_undone(each, cursor, &piece), 1);
	cr_assert_str_eq(piece.item, item);
	cr_assert_eq(piece.state, state);
}

static uint32_t cells_in_use(void)
{
	struct paxshm_status status = PAXSHM_INIT(status);

	cr_assert_eq(paxshm_status(session, 0, &status), 0);
	return status.cells;
}

Test(each, only_done_marks_a_piece)
{
	paxshm_each *each = open_worker(session);
	uint32_t cursor = 0;

	cr_assert_eq(paxshm_each_done(each), -EINVAL);
	finish(each, "a");
	cr_assert_eq(paxshm_each_done(each), -EINVAL);
	take(each, "b");
	finish(each, "c");
	cr_assert(piece.index == 3 && piece.number == 3);
	cr_assert_str_eq(piece.output, "out/c");
	cr_assert_eq(paxshm_each_next(each, 0, &piece), PAXSHM_INCOMPLETE);
	expect_undone(each, &cursor, "b", PAXSHM_PIECE_FAILED);
	cr_assert_eq(paxshm_each_next_undone(each, &cursor, &piece), 0);
	cr_assert_eq(paxshm_each_close(each), 0);
}

Test(each, a_close_kills_the_piece_and_a_cancel_does_not_count)
{
	options.n_items = 1;
	paxshm_each *first = open_worker(session);

	for (int i = 0; i < 4; i++) {
		take(first, "a");
		cr_assert_eq(paxshm_each_abandon(first, PAXSHM_PIECE_CANCELLED), 0);
	}
	for (int i = 0; i < 3; i++) {
		paxshm_each *other = open_worker(session);

		take(other, "a");
		cr_assert_eq(paxshm_each_close(other), 0);
	}
	cr_assert_eq(paxshm_each_next(first, 0, &piece), PAXSHM_INCOMPLETE);
	cr_assert_eq(paxshm_each_close(first), 0);
}

Test(each, the_last_worker_deletes_the_cursor)
{
	uint32_t before = cells_in_use();
	paxshm_each *first = open_worker(session), *second = open_worker(session);

	finish(first, "a");
	finish(second, "b");
	cr_assert_eq(paxshm_each_close(first), 0);
	cr_assert_gt(cells_in_use(), before);
	cr_assert_eq(paxshm_each_close(second), 0);
	cr_assert_eq(cells_in_use(), before);
}

Test(each, a_new_worker_does_not_trust_an_earlier_check)
{
	options.n_items = 1;
	paxshm_each *first = open_worker(session), *second = open_worker(session);

	finish(first, "a");
	cr_assert_eq(paxshm_each_next(first, 0, &piece), 0);
	cr_assert_eq(unlink("out/a"), 0);
	finish(second, "a");
	cr_assert_eq(paxshm_each_close(first), 0);
	cr_assert_eq(paxshm_each_close(second), 0);
}

/* Makes a list that is long enough for listings. Only the items "0" and "1" are not done. */
static void use_long_list(void)
{
	enum { ITEMS = 40 };
	static char outputs[ITEMS][16];
	static const char *names[ITEMS];

	cr_assert_eq(mkdir("out", 0700), 0);
	for (unsigned i = 0; i < ITEMS; i++) {
		snprintf(outputs[i], sizeof(outputs[i]), "out/%u", i);
		names[i] = outputs[i] + strlen("out/");
		cr_assert(i < 2 || close(creat(outputs[i], 0600)) == 0);
	}
	options.items = names;
	options.n_items = ITEMS;
}

Test(each, the_check_notices_that_a_finished_output_has_gone)
{
	use_long_list();
	paxshm_each *each = open_worker(session);

	finish(each, "0");
	cr_assert_eq(unlink("out/7"), 0);
	finish(each, "1");
	finish(each, "7");
	cr_assert_eq(paxshm_each_next(each, 0, &piece), 0);
	cr_assert_eq(paxshm_each_close(each), 0);
}

static void fail_to_make_again(const char *output)
{
	paxshm_once *failing;

	cr_assert_eq(unlink(output), 0);
	cr_assert_eq(paxshm_once_begin(session, output, nullptr, nullptr, &failing), 1);
	cr_assert_eq(close(creat(output, 0600)), 0);
	cr_assert_eq(paxshm_once_end(failing, 0), 0);
}

Test(each, the_check_notices_that_a_finished_output_has_become_partial)
{
	use_long_list();
	paxshm_each *each = open_worker(session);

	finish(each, "0");
	fail_to_make_again("out/7");
	finish(each, "1");
	take(each, "7");
	cr_assert_eq(paxshm_each_close(each), 0);
}

/* The first worker has seen "7" done, so its check misses a record that is left only as a copy. The second one arrives
 * before that check. */
Test(each, a_check_that_trusts_an_earlier_survey_does_not_serve_a_later_worker)
{
	use_long_list();
	paxshm_each *first = open_worker(session), *second = open_worker(session);
	char record[64];

	finish(first, "0");
	finish(first, "1");
	fail_to_make_again("out/7");
	snprintf(record, sizeof(record), "out/" RECORD_NAME, record_hash("7"));
	cr_assert_eq(unlink(record), 0);
	cr_assert_eq(paxshm_each_prepare(second), 1);
	cr_assert_eq(paxshm_each_next(first, 0, &piece), 0);
	take(second, "7");
	cr_assert_eq(paxshm_each_close(first), 0);
	cr_assert_eq(paxshm_each_close(second), 0);
}

Test(each, a_look_tells_the_states)
{
	paxshm_each *worker = open_worker(session), *observer = open_worker(session);
	uint32_t cursor = 0;

	cr_assert_eq(paxshm_each_next_undone(observer, &cursor, &piece), -EINVAL);
	take(worker, "a");
	take(worker, "b");
	cr_assert_eq(paxshm_each_look(worker), -EBUSY);
	cr_assert_eq(paxshm_each_look(observer), 3);
	expect_undone(observer, &cursor, "a", PAXSHM_PIECE_FAILED);
	expect_undone(observer, &cursor, "b", PAXSHM_PIECE_RUNNING);
	expect_undone(observer, &cursor, "c", PAXSHM_PIECE_MISSING);
	cr_assert_eq(paxshm_each_close(observer), 0);
	cr_assert_eq(paxshm_each_close(worker), 0);
}

static void *keep_cancelling(void *is_over)
{
	while (!atom_load_relaxed((bool *)is_over)) {
		paxshm_cancel(session);
		usleep(10'000);
	}
	return nullptr;
}

Test(each, a_wait_can_be_ended_and_repeated)
{
	options.n_items = 1;
	paxshm_each *busy = open_worker(session), *idle = open_worker(session);
	bool is_over = false;
	pthread_t thread;

	take(busy, "a");
	cr_assert_eq(paxshm_each_next(idle, paxshm_deadline_ms(30), &piece), -ETIMEDOUT);
	cr_assert_eq(pthread_create(&thread, nullptr, keep_cancelling, &is_over), 0);
	cr_assert_eq(paxshm_each_next(idle, paxshm_deadline_ms(60'000), &piece), -ECANCELED);
	atom_store_relaxed(&is_over, true);
	pthread_join(thread, nullptr);
	cr_assert_eq(paxshm_each_close(busy), 0);
	finish(idle, "a");
	cr_assert_eq(paxshm_each_close(idle), 0);
}

Test(each, a_forked_child_changes_nothing)
{
	paxshm_each *each = open_worker(session);
	int status;

	take(each, "a");
	pid_t child = fork();

	if (child == 0)
		_exit(paxshm_each_done(each) != -EPERM || paxshm_each_next(each, 0, &piece) != -EPERM ||
		      paxshm_each_close(each) != -EPERM);
	cr_assert(waitpid(child, &status, 0) == child && status == 0);
	cr_assert_eq(paxshm_each_done(each), 0);
	cr_assert_eq(paxshm_each_close(each), 0);
}

Test(each, takes_given_outputs_from_the_first_directory)
{
	options.output = nullptr;
	options.outputs = (const char *const[]){ "{}", "2", "3", "4" };
	paxshm_each *each = open_worker(session);

	cr_assert(mkdir("elsewhere", 0700) == 0 && chdir("elsewhere") == 0);
	finish(each, "a");
	finish(each, "b");
	finish(each, "a");
	cr_assert(access("../{}", F_OK) == 0 && access("../3", F_OK) == 0);
	cr_assert_eq(paxshm_each_close(each), 0);
}

Test(each, explains_a_refusal)
{
	paxshm_each *each;

	options.output = "same";
	cr_assert_eq(paxshm_each_open(session, &options, &each), -EINVAL);
	cr_assert(strstr(paxshm_open_reason(), "\"a\" and \"b\""));
	options.n_items = PAXSHM_EACH_MAX + 1;
	cr_assert_eq(paxshm_each_open(session, &options, &each), -E2BIG);
}

Test(each, a_stopped_worker_does_not_keep_the_turn_for_ever)
{
	static struct each_list list;
	struct each_notes notes;
	struct each_team stopped, waiting;
	const struct wait_limit limit = { .deadline_ns = NEVER };

	cr_assert_eq(each_list_init(&list, &options, ONCE_AFRESH), 0);
	each_notes_init(&notes, &list, 1);
	each_team_init(&stopped, &notes);
	stopped.s = session;
	waiting = stopped;
	waiting.patience_ns = NS_PER_MS;
	cr_assert_eq(each_team_take_turn(&stopped, limit), 0);
	cr_assert_eq(each_team_take_turn(&waiting, limit), 0);
	each_team_end_turn(&waiting);
	each_team_end_turn(&stopped);
	each_team_leave(&waiting);
	each_list_release(&list);
}
