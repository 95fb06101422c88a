/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/top/top_names.h"

#include "tests/tools/paxctl/served_names.h"

static struct served served;

static void setup(void)
{
	served_start(&served);
	name_ask(&served, "fine", 1);
	name_say(&served, "fine", 1, name_of_ours(PAXSHM_NAME_READY), "");
	name_ask(&served, "slow", 1);
	name_say(&served, "slow", 1, name_of_ours(PAXSHM_NAME_STARTING), "");
	name_ask(&served, "broken", 1);
	name_say(&served, "broken", 1, (struct name_row){ .state = PAXSHM_NAME_WAITING, .reason = 1, .failures = 3 },
		 "");
	name_ask(&served, "elsewhere", 2);
}

static void teardown(void)
{
	served_stop(&served);
}

TestSuite(top_names, .init = setup, .fini = teardown, .timeout = 30);

Test(top_names, names_that_need_attention_come_first)
{
	struct said *said = served_run(command_top, "-d", "0.01", NULL, NULL);
	const char *heading = strstr(said->out, "\nSTATE    HOSTS      PID PROGRAM          NAME\n");

	cr_assert(heading, "%s", said->out);
	const char *broken = strstr(heading, "  broken\n"), *slow = strstr(heading, "  slow\n"),
		   *fine = strstr(heading, "  fine\n");
	cr_expect(broken && slow && fine && broken < slow && slow < fine, "%s", said->out);
	cr_expect_null(strstr(said->out, "elsewhere"));
	served_says(served_run(command_top, "-d", "0.01", "--json", NULL), "\"reason\": \"exit status 1\"");
}

/* If there are more names than fit on the screen, those that need no attention are left out. */
Test(top_names, little_room)
{
	struct top_name two[2];
	struct top_names names = { .at = two, .max = 2 };

	cr_assert_eq(top_names_add(&served.host->session, 1, &names), 0);
	cr_assert_eq(names.n, 2);
	cr_expect_str_eq((char *)two[0].info.key, "broken");
	cr_expect_str_eq((char *)two[1].info.key, "slow");
	cr_expect_eq(top_names_lines(&names), 4);
	names.n = names.max = 0;
	cr_assert_eq(top_names_add(&served.host->session, 1, &names), 0);
	cr_expect_eq(top_names_lines(&names), 0);
}
