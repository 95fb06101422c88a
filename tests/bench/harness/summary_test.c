/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "bench/harness/report.h"
#include "lib/base/base.h"

static struct report report;

static struct row *add(const char *bench, const char *metric, const char *unit, double p50, double limit)
{
	struct row *row = &report.rows[report.n++];

	*row = (struct row){ .p50 = p50,
			     .p99 = 10 * p50,
			     .limit = limit,
			     .limit_p99 = 5 * limit,
			     .ratio = p50 / limit,
			     .ratio_p99 = 2 * p50 / limit };
	strcpy(row->bench, bench);
	strcpy(row->metric, metric);
	strcpy(row->unit, unit);
	return row;
}

static void says(const char *line)
{
	char *text;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	report_print_summary(&report, out);
	fclose(out);
	cr_assert(strstr(text, line), "no \"%s\" in:\n%s", line, text);
	free(text);
}

Test(summary, a_row_is_told_in_plain_words)
{
	add("local", "pair", "ns", 17.2, 14.3);
	add("quorum", "leader", "us", 77.7, 9.04);
	add("quorum", "observer", "us", 0.5, 0.25);
	says("\n| acquire and release a lock that this host has | 17 ns | a robust process-shared mutex: 14 ns | 1.2 "
	     "|\n");
	says("on the leader's host | 78 us | floor: 9.0 us | 8.6 |\n");
	says("on an observer | 0.50 us | floor: 0.25 us | 2.0 |\n");
}

Test(summary, a_limit_that_is_neither_floor_nor_alternative_gives_no_ratio)
{
	add("failover", "host lost", "ms", 226, 200);
	says("| leader's host lost, until the next grant | 226 ms | - | - |\n");
}

Test(summary, what_is_not_known_or_went_wrong_is_said)
{
	add("quorum", "leader", "us", 50, NAN);
	add("local", "pair", "ns", 17, 14)->errors = 1;
	says("| 50 us | floor: - | - |\n");
	says("14 ns | ERRORS |\n");
}

Test(summary, it_names_machine_kernel_clock_pinning_loop_and_agents)
{
	report.header = (struct report_header){ .machine = "MACHINE",
						.kernel = "KERNEL",
						.clock = "CLOCK",
						.pinning = "PINNED",
						.loop = "OPEN",
						.agents = "URING" };
	says("\nMeasured on MACHINE, KERNEL, clock CLOCK.\nAgents: URING; pinning: PINNED;\nloop OPEN.\n");
}
