/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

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

TestSuite(lookup, .init = setup, .fini = teardown, .timeout = 30);

static struct said *lookup(const char *option, const char *other)
{
	return served_run(command_lookup, "n", option, other, NULL);
}

Test(lookup, program_and_its_address)
{
	char text[128];

	name_ask(&served, "n", 1);
	uint64_t token = name_say(&served, "n", 1, name_of_ours(PAXSHM_NAME_READY), "a b\\c");
	struct said *said = lookup(NULL, NULL);

	cr_expect_eq(said->status, 0);
	snprintf(text, sizeof(text), "host1            %8d ready     %-14" PRIu64 "  a b\\\\c\n", getpid(), token);
	served_says(said, text);
	cr_expect_str_eq(lookup("-a", NULL)->out, "a b\\c\n", "for scripts it is as it was published");
	served_says(lookup("--json", NULL), "\"address\": \"a b\\\\c\"");
}

Test(lookup, program_that_is_not_ready_has_no_address_yet)
{
	name_ask(&served, "n", 1);
	name_say(&served, "n", 1, name_of_ours(PAXSHM_NAME_STARTING), "");
	cr_expect_eq(lookup(NULL, NULL)->status, 0);
	served_says(lookup(NULL, NULL), "starting");
	cr_expect_eq(lookup("-a", NULL)->status, EXIT_CONFLICT);
	cr_expect_str_eq(lookup("-a", NULL)->out, "");
}

Test(lookup, program_without_an_address_is_no_answer_to_a_script)
{
	name_ask(&served, "n", 1);
	name_say(&served, "n", 1, name_of_ours(PAXSHM_NAME_READY), "");
	cr_expect_eq(lookup(NULL, NULL)->status, 0);
	cr_expect_eq(lookup("-a", NULL)->status, EXIT_CONFLICT);
	served_says(lookup("-a", "--json"), "\"address\": null");
}

Test(lookup, newer_than_one_that_was_found_dead)
{
	char newer[40];

	name_ask(&served, "n", 1);
	uint64_t token = name_say(&served, "n", 1, name_of_ours(PAXSHM_NAME_READY), "");

	snprintf(newer, sizeof(newer), "--newer=%" PRIu64, token);
	cr_expect_eq(lookup(newer, NULL)->status, EXIT_CONFLICT);
	snprintf(newer, sizeof(newer), "--newer=%" PRIu64, token - 1);
	cr_expect_eq(lookup(newer, NULL)->status, 0);
}

Test(lookup, nobody)
{
	cr_expect_eq(lookup(NULL, NULL)->status, EXIT_CONFLICT);
	cr_expect_eq(lookup("-w", "0")->status, EXIT_CONFLICT);
	struct said *said = lookup("--json", NULL);

	cr_expect_eq(said->status, EXIT_CONFLICT);
	served_says(said, "\"owner\": null");
}

Test(lookup, usage)
{
	cr_expect_eq(served_run(command_lookup, NULL, NULL, NULL, NULL)->status, EXIT_USAGE);
	cr_expect_eq(lookup("-w", "soon")->status, EXIT_USAGE);
	cr_expect_eq(lookup("--newer", "-1")->status, EXIT_USAGE);
	cr_expect_eq(lookup("--newer", "99999999999999999999")->status, EXIT_USAGE);
}
