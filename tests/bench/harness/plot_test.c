/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the commands that plot.c sends to gnuplot, with a fake gnuplot that saves its input. */
#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bench/harness/report.h"
#include "lib/base/base.h"

static struct report report;
static char dir[] = "/tmp/plot-XXXXXX", stand_in[64], heard[64];

static void set_up(const char *script)
{
	char path[512];

	cr_assert(mkdtemp(dir));
	snprintf(stand_in, sizeof(stand_in), "%s/gnuplot", dir);
	snprintf(heard, sizeof(heard), "%s/heard", dir);
	FILE *file = fopen(stand_in, "w");
	fprintf(file, "#!/bin/sh\n%s\n", script);
	fclose(file);
	chmod(stand_in, 0755);
	snprintf(path, sizeof(path), "%s:%s", dir, getenv("PATH"));
	setenv("PATH", path, 1);
	setenv("HEARD", heard, 1);
}

static void tear_down(void)
{
	unlink(stand_in);
	unlink(heard);
	rmdir(dir);
}

static void add(const char *bench, const char *metric, const char *unit, uint64_t value)
{
	struct row *row = &report.rows[report.n++];

	*row = (struct row){ .limit = NAN, .ratio = 2, .seen = calloc(1, sizeof(*row->seen)) };
	strcpy(row->bench, bench);
	strcpy(row->metric, metric);
	strcpy(row->unit, unit);
	for (unsigned i = 0; i < 1000; i++)
		histogram_add(row->seen, value);
}

static const char *told(void)
{
	static char text[1 << 16];

	cr_assert_eq(report_plot(&report, dir), 0);
	FILE *file = fopen(heard, "r");
	text[fread(text, 1, sizeof(text) - 1, file)] = '\0';
	fclose(file);
	return text;
}

Test(plot, a_curve_that_never_leaves_0_is_left_out)
{
	set_up("cat >$HEARD");
	add("contended", "overtaken", "turns", 0);
	add("quorum", "voter", "us", 5000000);
	add("quorum", "nothing", "us", 0);
	const char *text = told();
	cr_assert(!strstr(text, "contended.svg"));
	cr_assert(strstr(text, "quorum.svg") && strstr(text, "title \"voter\"") && !strstr(text, "title \"nothing\""));
	tear_down();
}

Test(plot, turns_are_drawn_as_they_are_and_times_in_their_unit)
{
	set_up("cat >$HEARD");
	add("contended", "overtaken", "turns", 7);
	add("quorum", "voter", "us", 50000000);
	const char *text = told();
	cr_assert(strstr(text, "\n1 7\n"));
	cr_assert(strstr(text, "\n1 50\n") || strstr(text, "\n1 49.") || strstr(text, "\n1 50."));
	tear_down();
}

Test(plot, gnuplot_that_fails_is_an_error_and_does_not_end_the_program)
{
	set_up("exit 1");
	for (unsigned i = 0; i < ROWS_MAX; i++) /* add so many rows that the pipe to gnuplot fills */
		add("quorum", "voter", "us", 5000000);
	cr_assert_lt(report_plot(&report, dir), 0);
	tear_down();
}
