/* SPDX-License-Identifier: Apache-2.0 */
/*
 * census: tests how traffic grows with the number of hosts, at small sizes. `make census` runs a thousand hosts.
 *
 * The leader's cost of a pair must not grow with the hosts, and the messages of a start and of the starters may grow
 * only in proportion. A burst must stay within a bound on the bytes, and must suspend no host if the voters are slow.
 * The delays must equal those in bench/README.md.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "tests/scale/census.h"

#define PAIRS_MS 100u

Test(census, three_times_the_hosts_cost_the_leader_no_more_and_start_in_proportion)
{
	struct census small = census_take(32, PAIRS_MS), large = census_take(96, PAIRS_MS);
	struct cost few = small.pair.leader, many = large.pair.leader;

	cr_expect_geq(few.messages, 1, "the leader must tell a voter");
	cr_expect_leq(many.messages, 1.5 * few.messages, "%.2f messages, after %.2f", many.messages, few.messages);
	cr_expect_leq(many.bytes, 1.5 * few.bytes, "%.0f bytes, after %.0f", many.bytes, few.bytes);
	cr_expect_leq(large.start.all.messages, 1.5 * 3 * small.start.all.messages,
		      "a start takes %.0f messages, after %.0f", large.start.all.messages, small.start.all.messages);
	cr_expect_leq(large.starters.all.messages, 1.5 * 3 * small.starters.all.messages,
		      "starters take %.0f messages, after %.0f", large.starters.all.messages,
		      small.starters.all.messages);
}

/* A leader that sends the log to each observer needs about 2,500 bytes. */
Test(census, in_a_burst_the_leader_sends_the_log_only_to_its_followers_and_relays)
{
	struct burst b = census_burst(67, 4);

	cr_assert(b.is_complete);
	cr_expect_leq(b.bytes, 600, "%.0f bytes per command", b.bytes);
}

/* The voters are so slow that the leader changes, after which all observers fetch slots at once. */
Test(census, a_burst_that_overloads_the_voters_suspends_no_host)
{
	struct burst b = census_burst(67, 200);

	cr_assert(b.is_complete);
	cr_expect_lt(b.longest_turn_ms, 2000, "a turn of %.0f ms outlasts the leader's lease", b.longest_turn_ms);
	cr_expect_eq(b.suspended_hosts, 0);
}

Test(census, the_manual_states_the_message_delays_that_are_counted)
{
	static char page[1 << 16];
	FILE *file = fopen("bench/README.md", "re");

	cr_assert(file, "run the test in the root of the repository");
	cr_assert_gt(fread(page, 1, sizeof(page) - 1, file), 0);
	fclose(file);
	for (enum census_layout layout = ON_VOTERS; layout < CENSUS_LAYOUTS; layout++) {
		struct delays d = census_delays(layout);
		char row[128];

		snprintf(row, sizeof(row), "| %s | %.1f | %.1f |", d.title, d.fresh, d.moved);
		cr_expect(strstr(page, row), "bench/README.md lacks the row %s", row);
	}
}
