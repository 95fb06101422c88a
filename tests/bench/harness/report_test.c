/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>
#include <errno.h>
#include <jansson.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bench/harness/report.h"
#include "lib/base/base.h"

static char *text;
static size_t text_len;

/* Opens a stream that writes to `text`, and frees the previous text. */
static FILE *open_text(void)
{
	free(text);
	return open_memstream(&text, &text_len);
}

static struct row example(void)
{
	return (struct row){ .bench = "quorum",
			     .metric = "voter",
			     .unit = "us",
			     .p50 = 21.5,
			     .p90 = 30,
			     .p99 = 412.123456,
			     .p999 = 7801,
			     .max = 1234567,
			     .n = 11300,
			     .limit_name = "tcp, \"futex\"",
			     .limit = 7.07,
			     .limit_p99 = 8.4,
			     .ratio = 3.04,
			     .ratio_p99 = 49.1 };
}

/* Returns the row as it is printed in this form. */
static const char *told(const struct row *row, enum report_form form)
{
	FILE *out = open_text();

	report_print_row(row, form, out, true);
	fclose(out);
	return text;
}

static void no_line_is_wider_than_80(const char *lines)
{
	for (const char *line = lines; *line;) {
		size_t n = strcspn(line, "\n");
		cr_assert(n <= 80, "%zu columns: %.*s", n, (int)n, line);
		line += n + (line[n] == '\n');
	}
}

/* ---- rows ---- */

Test(report, a_row_of_json_is_an_object_on_one_line_with_exactly_the_named_fields)
{
	static const char *const names[] = { "bench", "metric", "unit",       "p50",   "p90",   "p99",       "p999",
					     "max",   "n",      "limit_name", "limit", "ratio", "ratio_p99", "spread" };
	struct row row = example();
	const char *line = told(&row, REPORT_JSON);
	json_error_t error;

	cr_assert_eq(strchr(line, '\n'), line + strlen(line) - 1);
	json_t *object = json_loads(line, 0, &error);
	cr_assert(object, "%s", error.text);
	cr_assert_eq(json_object_size(object), ARRAY_LEN(names));
	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		cr_assert(json_object_get(object, names[i]), "%s", names[i]);
	cr_assert_float_eq(json_number_value(json_object_get(object, "p50")), 21.5, 1e-9);
	cr_assert_eq(json_integer_value(json_object_get(object, "n")), 11300);
	cr_assert_str_eq(json_string_value(json_object_get(object, "limit_name")), "tcp, \"futex\"");
	json_decref(object);
}

Test(report, what_is_not_there_is_null_in_json_and_empty_in_csv)
{
	struct row row = example();

	row.p90 = row.limit = NAN;
	row.ratio = INFINITY;
	row.limit_name[0] = '\0';
	json_t *object = json_loads(told(&row, REPORT_JSON), 0, NULL);
	cr_assert(json_is_null(json_object_get(object, "p90")));
	cr_assert(json_is_null(json_object_get(object, "limit")));
	cr_assert(json_is_null(json_object_get(object, "ratio")));
	cr_assert(json_is_null(json_object_get(object, "limit_name")));
	json_decref(object);
	cr_assert(strstr(told(&row, REPORT_CSV), "21.5,,412.123"));
}

Test(report, a_row_with_errors_says_so_in_every_form)
{
	struct row row = example();

	row.errors = 17;
	strcpy(row.why, "acquire: no agent");
	json_t *object = json_loads(told(&row, REPORT_JSON), 0, NULL);
	cr_assert_eq(json_integer_value(json_object_get(object, "errors")), 17);
	cr_assert_str_eq(json_string_value(json_object_get(object, "error")), "acquire: no agent");
	json_decref(object);
	cr_assert(strstr(told(&row, REPORT_CSV), ",17,acquire: no agent\n"));
	cr_assert(strstr(told(&row, REPORT_TABLE), "ERRORS 17: acquire: no agent"));
	cr_assert(strstr(told(&row, REPORT_MARKDOWN), "ERRORS: 17"));
}

Test(report, csv_quotes_what_would_break_a_line)
{
	struct row row = example();

	cr_assert(strstr(told(&row, REPORT_CSV), ",\"tcp, \"\"futex\"\"\","));
}

Test(report, csv_has_as_many_fields_as_its_heading)
{
	struct report_header h = { .version = "1" };
	FILE *out = open_text();
	struct row row = example();
	unsigned commas[2] = { 0 };

	strcpy(row.limit_name, "plain");
	report_print_header(&h, REPORT_CSV, out);
	fclose(out);
	for (const char *c = strstr(text, "\nbench,") + 1; *c; c++)
		commas[0] += *c == ',';
	for (const char *c = told(&row, REPORT_CSV); *c; c++)
		commas[1] += *c == ',';
	cr_assert_eq(commas[0], commas[1]);
}

Test(report, the_table_fits_into_80_columns_whatever_the_numbers)
{
	struct row row = example();
	static const double sizes[] = { 0,       0.012345, 9.999,    99.95, 999.96,   9999.4,
					12345.6, 99999,    123456.7, 9.9e6, 1.2345e8, 9.99e11 };

	for (unsigned i = 0; i < ARRAY_LEN(sizes); i++) {
		row.p50 = row.p90 = row.p99 = row.p999 = row.max = row.limit = row.ratio = row.ratio_p99 =
			row.limit_p99 = sizes[i];
		row.n = (uint64_t)sizes[i];
		strcpy(row.metric, "1000000 keys, random");
		no_line_is_wider_than_80(told(&row, REPORT_TABLE));
	}
}

Test(report, the_header_names_machine_kernel_clock_pinning_loop_and_agents_in_every_form)
{
	struct report_header h = { .version = "1", .pinning = "PINNED", .loop = "OPEN", .agents = "URING" };

	report_header_machine(&h);
	cr_assert(h.machine[0] && h.kernel[0] && h.clock[0]);
	for (enum report_form form = REPORT_TABLE; form <= REPORT_MARKDOWN; form++) {
		FILE *out = open_text();
		report_print_header(&h, form, out);
		fclose(out);
		cr_assert(strstr(text, h.kernel) && strstr(text, h.clock) && strstr(text, "PINNED") &&
			  strstr(text, "OPEN") && strstr(text, "URING"));
		cr_assert(strstr(text, "machine"));
		if (form == REPORT_TABLE)
			no_line_is_wider_than_80(text);
	}
}

/* ---- from rounds to rows ---- */

/* The report under test. It is never freed, because each test runs in its own process. */
static struct report r;

static struct series *series_of(uint64_t ps, unsigned n)
{
	static struct series made[4];
	static unsigned n_made;
	struct series *s = &made[n_made++];

	cr_assert_leq(n_made, ARRAY_LEN(made));
	for (unsigned r = 0; r < ROUNDS; r++) {
		for (unsigned i = 0; i < n; i++)
			histogram_add(&s->round[r].seen, ps * (r + 1));
		s->round[r].done = n * (r + 1);
		s->round[r].ns = NS_PER_S;
	}
	return s;
}

static struct report quiet(void)
{
	return (struct report){ .form = REPORT_JSON, .out = fopen("/dev/null", "w") };
}

Test(report, a_figure_is_the_median_of_its_rounds)
{
	r = quiet();
	report_latency(&r, "b", "m", "us", series_of(10000000, 100), NULL);
	cr_assert_float_eq(r.rows[0].p50, 30, 30 * HISTOGRAM_ERROR);
	cr_assert_float_eq(r.rows[0].max, 50, 1e-9);
	cr_assert(isnan(r.rows[0].ratio));
}

Test(report, n_counts_operations_where_a_value_covers_many)
{
	r = quiet();
	struct series *s = series_of(1000, 1);

	for (unsigned i = 0; i < ROUNDS; i++)
		s->round[i].done = 256;
	report_latency(&r, "b", "m", "ns", s, NULL);
	cr_assert_eq(r.rows[0].n, 256 * ROUNDS);
}

Test(report, a_ratio_is_the_median_of_the_ratios_of_the_rounds)
{
	r = quiet();
	struct series *s = series_of(10000000, 100), *limit = series_of(5000000, 100);

	/* Spoil the baseline in two of the five rounds. The reported ratio must be that of the other three. */
	histogram_clear(&limit->round[0].seen);
	histogram_add(&limit->round[0].seen, 900000000000);
	histogram_clear(&limit->round[4].seen);
	histogram_add(&limit->round[4].seen, 1);
	struct baseline baseline = { .name = "limit", .part = { limit } };
	report_latency(&r, "b", "m", "us", s, &baseline);
	cr_assert_float_eq(r.rows[0].ratio, 2, 4 * HISTOGRAM_ERROR);
}

Test(report, the_spread_is_the_range_of_the_ratios_of_the_rounds_divided_by_their_median)
{
	static const unsigned done[ROUNDS] = { 200, 180, 240, 200, 210 };
	struct series *s = series_new(NULL), *limit = series_new(NULL);

	for (unsigned i = 0; i < ROUNDS; i++) {
		s->round[i] = (struct round){ .done = done[i], .ns = 1000 };
		limit->round[i] = (struct round){ .done = 100, .ns = 1000 };
	}
	struct row row = row_rate("b", "m", s, &(struct baseline){ .name = "limit", .part = { limit } });

	cr_assert_float_eq(row.ratio, 2, 1e-9);
	cr_assert_float_eq(row.spread, 0.3, 1e-9);
	series_free(s);
	series_free(limit);
}

Test(report, a_limit_of_parts_is_their_weighted_sum)
{
	r = quiet();
	struct baseline baseline = { .name = "a/2 + b",
				     .part = { series_of(4000000, 10), series_of(1000000, 10) },
				     .weight = { 0.5, 1 } };

	report_latency(&r, "b", "m", "us", series_of(30000000, 10), &baseline);
	cr_assert_float_eq(r.rows[0].limit, 9, 9 * HISTOGRAM_ERROR);
	cr_assert_float_eq(r.rows[0].ratio, 10, 40 * HISTOGRAM_ERROR);
}

Test(report, a_rate_is_what_was_done_by_the_time_it_took)
{
	r = quiet();
	struct baseline baseline = { .name = "limit", .part = { series_of(1, 400) } };

	report_rate(&r, "b", "m", series_of(1, 100), &baseline);
	cr_assert_float_eq(r.rows[0].p50, 300, 1e-9);
	cr_assert_float_eq(r.rows[0].max, 500, 1e-9);
	cr_assert_float_eq(r.rows[0].ratio, 0.25, 1e-9);
}

Test(report, one_number_stands_under_p50_alone)
{
	r = quiet();
	report_value(&r, "b", "m", "us", 6, 3, "the whole", 24);
	cr_assert_float_eq(r.rows[0].p50, 6, 1e-9);
	cr_assert_float_eq(r.rows[0].ratio, 0.25, 1e-9);
	cr_assert(isnan(r.rows[0].p99) && isnan(r.rows[0].max));
}

Test(report, errors_of_the_limit_are_errors_of_the_row)
{
	r = quiet();
	struct series *limit = series_of(1, 1);
	struct baseline baseline = { .name = "limit", .part = { limit } };

	limit->errors = 3;
	strcpy(limit->why, "gone");
	report_latency(&r, "b", "m", "us", series_of(1, 1), &baseline);
	cr_assert_eq(r.rows[0].errors, 3);
	cr_assert_str_eq(r.rows[0].why, "gone");
	cr_assert_eq(r.errors, 3);
}

Test(report, errors_of_those_that_a_number_was_drawn_from_are_errors_of_the_row)
{
	r = quiet();
	struct series *s = series_of(1, 1), *limit = series_of(1, 1);
	struct derived derived = { .value = 3, .n = 1, .from = { s, limit } };

	report_derived(&r, "b", "m", "in 1M", &derived);
	cr_assert_eq(r.rows[0].errors, 0);
	s->errors = 1;
	strcpy(s->why, "gone");
	limit->errors = 2;
	report_derived(&r, "b", "m", "in 1M", &derived);
	cr_assert_eq(r.rows[1].errors, 3);
	cr_assert_str_eq(r.rows[1].why, "gone");
}

Test(report, a_series_that_saw_nothing_has_no_figures)
{
	static struct series nothing;

	r = quiet();
	report_latency(&r, "b", "m", "us", &nothing, NULL);
	cr_assert(isnan(r.rows[0].p50));
	cr_assert_eq(r.rows[0].n, 0);
}

/* ---- saving to a directory ---- */

Test(report, saves_every_form_into_a_folder_that_it_makes)
{
	char dir[] = "/tmp/report-XXXXXX", path[64], name[96];
	r = quiet();
	struct row row = example();

	cr_assert(mkdtemp(dir));
	snprintf(path, sizeof(path), "%s/new", dir);
	report_add(&r, &row);
	cr_assert_eq(report_directory(path), 0);
	cr_assert_eq(report_save(&r, path), 0);
	for (const char *const *file =
		     (const char *const[]){ "paxbench.md", "paxbench.json", "paxbench.csv", "summary.md", NULL };
	     *file; file++) {
		struct stat st;
		snprintf(name, sizeof(name), "%s/%s", path, *file);
		cr_assert_eq(stat(name, &st), 0);
		cr_assert_gt(st.st_size, 100);
		unlink(name);
	}
	rmdir(path);
	rmdir(dir);
}

Test(report, a_file_that_takes_nothing_is_an_error)
{
	char dir[] = "/tmp/report-XXXXXX", name[64];
	r = quiet();
	struct row row = example();

	/* Fill more than one buffer, so that writes fail before fclose() too. */
	for (unsigned i = 0; i < ROWS_MAX; i++)
		report_add(&r, &row);
	cr_assert(mkdtemp(dir));
	snprintf(name, sizeof(name), "%s/paxbench.json", dir);
	cr_assert_eq(symlink("/dev/full", name), 0);
	cr_assert_eq(report_save(&r, dir), -ENOSPC);
	unlink(name);
	snprintf(name, sizeof(name), "%s/paxbench.md", dir);
	unlink(name);
	rmdir(dir);
}

Test(report, rows_that_get_lost_are_noticed)
{
	struct report r = { .form = REPORT_JSON, .out = fopen("/dev/full", "w") };
	struct row row = example();

	report_add(&r, &row);
	cr_assert(r.lost);
}

Test(report, a_folder_that_cannot_be_written_is_refused)
{
	cr_assert_eq(report_directory("/proc/paxbench"), -ENOENT);
	cr_assert_eq(report_directory("/dev/null"), -ENOTDIR);
}
