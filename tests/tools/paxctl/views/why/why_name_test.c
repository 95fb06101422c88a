/* SPDX-License-Identifier: Apache-2.0 */
#include <sys/prctl.h>
#include "tools/paxctl/views/why/why_name.h"

#include "tests/tools/paxctl/served_names.h"

static struct served served;

static void setup(void)
{
	served_start(&served);
}

static void teardown(void)
{
	served_stop(&served);
}

TestSuite(why_name, .init = setup, .fini = teardown, .timeout = 30);

static struct said *why(const char *option)
{
	return served_run(command_why, "n", option, NULL, NULL);
}

Test(why_name, program_of_this_host)
{
	char text[128];

	cr_assert_eq(prctl(PR_SET_NAME, "server"), 0);
	name_ask(&served, "n", 1);
	name_ask(&served, "n", 3);
	uint64_t token = name_say(&served, "n", 1, name_of_ours(PAXSHM_NAME_READY), "tcp://here:1");
	struct said *said = why(NULL);

	cr_expect_eq(said->status, 0);
	snprintf(text, sizeof(text), "n: pid %d (server) on host1 for ", getpid());
	served_says(said, text);
	served_says(said, " s, ready\n  address  tcp://here:1\n");
	snprintf(text, sizeof(text), " (%u), token %llu\n", getuid(), (unsigned long long)token);
	served_says(said, text);
	served_says(said, "  output   ");
	served_says(said, "  waits    host host3\n");
	snprintf(text, sizeof(text), "  look at  pid %d ", getpid());
	served_says(said, text);
	cr_expect_null(strstr(said->out, "the lock has no holder"), "there is no such lock");
}

Test(why_name, a_program_that_is_not_ready_is_shown_with_its_host_and_pid)
{
	name_ask(&served, "n", 2);
	name_say(&served, "n", 2, (struct name_row){ .pid = 55, .uid = 1, .state = PAXSHM_NAME_STARTING }, "");
	struct said *said = why(NULL);

	cr_expect_eq(said->status, 0);
	served_says(said, "n: pid 55 on host2, the program has not reported that it is ready\n");
	served_says(said, "look at  on host2: ps -o pid,stat,etime,args -p 55\n");
}

Test(why_name, failed_start_and_the_next_one)
{
	name_ask(&served, "n", 2);
	name_say(&served, "n", 2,
		 (struct name_row){ .state = PAXSHM_NAME_WAITING, .reason = 3, .retry_ms = 4000, .failures = 5 }, "");
	struct said *said = why(NULL);

	cr_expect_eq(said->status, EXIT_CONFLICT);
	served_says(said, "n: does not run; host2 starts it again within 4.0 s\n");
	served_says(said, "  failed   5 in a row, the last: exit status 3\n");
	served_says(said, "  look at  on host2: paxctl why NAME shows where its output is\n");
	said = why("--json");
	served_says(said, "\"reason\": \"exit status 3\"");
	served_says(said, "\"failures\": 5");
	served_says(said, "\"retry_ms\": 4000");
}

Test(why_name, program_that_was_started_again_after_failures)
{
	struct name_row row = name_of_ours(PAXSHM_NAME_STARTING);

	row.failures = 2;
	row.reason = 256 + 11;
	name_ask(&served, "n", 1);
	name_say(&served, "n", 1, row, "");
	served_says(why(NULL), "  failed   2 in a row, the last: killed by signal 11 (Segmentation fault)\n");
}

Test(why_name, name_without_a_program_yet)
{
	name_ask(&served, "n", 2);
	struct said *said = why(NULL);

	cr_expect_eq(said->status, EXIT_CONFLICT);
	served_says(said, "n: host2 has the name, and no program runs yet\n");
}

Test(why_name, lock_and_name_with_the_same_key_are_both_explained)
{
	char key[] = "k";

	plain_open(served.host);
	plain_take(served.host, 2, 1);
	name_ask(&served, key, 1);
	name_say(&served, key, 1, name_of_ours(PAXSHM_NAME_READY), "");
	struct said *said = served_run(command_why, key, NULL, NULL, NULL);

	served_says(said, "k: held by pid 102");
	served_says(said, "\nThe name k: pid ");
	cr_expect_null(strstr(said->out, "address"));
	said = served_run(command_why, key, "--json", NULL, NULL);
	served_says(said, "\"token\": \"501\"");
	served_says(said, "\"name\": {\n");
}

Test(why_name, old_tables_are_said_to_be)
{
	name_ask(&served, "n", 2);
	served.host->tables->quorum = 0;
	struct said *said = why(NULL);

	cr_expect_eq(said->status, EXIT_NO_QUORUM);
	served_says(said, "look at  no quorum: ");
}
