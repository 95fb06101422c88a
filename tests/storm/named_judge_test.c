/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the checker of names: it accepts programs that run one after the other, and finds each planted violation. */
#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "tests/storm/named.h"

static struct named_memory m;

static void begin(void)
{
	memset(&m, 0, sizeof(m));
}

TestSuite(named_judge, .init = begin, .timeout = 30);

static bool is_broken(const char *words)
{
	bool broken = m.broken && strstr(m.words, words);

	if (m.broken && !broken)
		cr_log_error("%s", m.words);
	return broken;
}

static void hear(unsigned name, struct named_message said, size_t len)
{
	struct paxshm_message message = PAXSHM_INIT(message);

	message.len = (uint32_t)len;
	message.bytes = &said;
	named_hears(&m, name, 1, &message);
}

Test(named_judge, programs_that_follow_each_other_are_believed)
{
	for (uint64_t token = 1; token < 1000; token += 3) {
		struct named_before nobody = named_look(&m, 0);

		named_found_nobody(&m, 0, nobody);
		named_begins(&m, 0, token);
		struct named_before before = named_look(&m, 0);
		named_writes(&m, 0, token);
		named_found(&m, 0, before, token, "a lookup");
		named_writes(&m, 0, token);
		hear(0, (struct named_message){ 0, 1, token }, sizeof(struct named_message));
		cr_assert_not(m.broken, "%s", m.words);
	}
	named_begins(&m, 1, 5); /* another name has its own tokens */
	named_writes(&m, 1, 5);
	cr_assert_not(m.broken, "%s", m.words);
}

Test(named_judge, two_at_once_are_found)
{
	named_begins(&m, 0, 1);
	named_writes(&m, 0, 1);
	named_begins(&m, 0, 2);
	named_writes(&m, 0, 2);
	cr_assert_not(m.broken);
	named_writes(&m, 0, 1);
	cr_assert(is_broken("token 1 writes, and was over: 2"));
}

Test(named_judge, a_program_that_writes_after_its_successor_was_found_is_found)
{
	named_begins(&m, 0, 1);
	named_found(&m, 0, named_look(&m, 0), 2, "a lookup"); /* finds the successor, token 2 */
	named_writes(&m, 0, 1);
	cr_assert(is_broken("was over"));
}

Test(named_judge, a_program_that_writes_though_nobody_was_there_is_found)
{
	named_begins(&m, 0, 1);
	named_found_nobody(&m, 0, named_look(&m, 0));
	named_writes(&m, 0, 1);
	cr_assert(is_broken("was over"));
}

Test(named_judge, a_program_that_runs_after_its_stop_is_found)
{
	named_runs_for(&m, NAMED_PERMANENT, 1);
	named_stopped(&m, NAMED_PERMANENT, 1);
	named_runs_for(&m, NAMED_PERMANENT, 2);
	cr_assert_not(m.broken, "it was asked for again");
	named_runs_for(&m, NAMED_PERMANENT, 1);
	cr_assert(is_broken("of request 1 runs"));
}

Test(named_judge, a_token_that_does_not_rise_is_found)
{
	named_begins(&m, 0, 4);
	named_begins(&m, 0, 4);
	cr_assert(is_broken("begins with token 4"));
}

Test(named_judge, an_answer_older_than_the_question_is_found)
{
	struct named_before early = named_look(&m, 0);

	named_begins(&m, 0, 1);
	named_begins(&m, 0, 2);
	named_writes(&m, 0, 2);
	named_found(&m, 0, early, 1, "a lookup");
	cr_assert_not(m.broken, "it was asked before");
	named_found(&m, 0, named_look(&m, 0), 1, "a lookup");
	cr_assert(is_broken("a lookup of name 0 finds token 1"));
}

static void send_and_overtake(struct named_message late, int result)
{
	named_sends(&m, &late);
	named_sent(&m, &late, result);
	hear(0, (struct named_message){ 0, 1, late.number + 1 }, sizeof(late));
	hear(0, late, sizeof(late));
}

Test(named_judge, only_an_uncertain_message_may_come_late_and_only_once)
{
	struct named_message late = { 0, 1, 43 };

	send_and_overtake(late, -ETIMEDOUT);
	cr_assert_not(m.broken, "%s", m.words);
	hear(0, late, sizeof(late));
	cr_expect(is_broken("message 43 to name 0 from host 1, after 44"));
	for (unsigned fails = 0; fails < 2; fails++) {
		begin();
		send_and_overtake(late, fails ? -ENETUNREACH : 0);
		cr_expect(is_broken("message 43"));
	}
}

Test(named_judge, messages_that_are_doubled_late_or_anothers_are_found)
{
	static const struct {
		struct named_message said;
		size_t len;
		const char *words;
	} bad[] = {
		{ { 0, 1, 7 }, sizeof(struct named_message), "message 7 to name 0 from host 1, after 7" },
		{ { 0, 1, 6 }, sizeof(struct named_message), "message 6" },
		{ { 1, 1, 8 }, sizeof(struct named_message), "to name 1" },
		{ { 0, 1, 8 }, 3, "of 3 bytes" },
	};

	for (unsigned i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		begin();
		hear(0, (struct named_message){ 0, 1, 7 }, sizeof(struct named_message));
		hear(0, (struct named_message){ 0, 2, 1 }, sizeof(struct named_message));
		cr_assert_not(m.broken, "%s", m.words);
		hear(0, bad[i].said, bad[i].len);
		cr_expect(is_broken(bad[i].words), "fault %u", i);
	}
}
