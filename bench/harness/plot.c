/* SPDX-License-Identifier: Apache-2.0 */
/* plot: draws a report with gnuplot: the latency by percentile for each case, and a bar chart of all ratios. */
#include <errno.h>
#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/harness/report.h"
#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/process/find_program.h"

#define STEPS 120u /* the number of points on a curve */

/* Returns a copy of the text without the characters that are special in a gnuplot string. */
static const char *plain(const char *text)
{
	static char out[8][200]; /* rotating buffers, so that one printf can use several results */
	static unsigned turn;
	char *at = out[turn++ % ARRAY_LEN(out)];
	size_t n = 0;

	for (; *text && n < sizeof(out[0]) - 1; text++)
		at[n++] = strchr("\"\\`", *text) ? ' ' : *text;
	at[n] = '\0';
	return at;
}

/* Returns the x value of point number `step` on a latency curve. There, one in x operations is slower than y. */
static double beyond(unsigned step)
{
	return pow(10, 5.0 * step / STEPS);
}

static double height(const struct row *row, unsigned step)
{
	return (double)histogram_quantile(row->seen, 1 - 1 / beyond(step)) / ps_in(row->unit);
}

static unsigned points(const struct row *row)
{
	unsigned n = 0;

	while (row->seen && n <= STEPS && beyond(n) <= (double)row->seen->n)
		n++;
	return n;
}

/* Returns whether the row can be drawn. The axis is logarithmic, and gnuplot fails on curves that are all 0. */
static bool has_curve(const struct row *row)
{
	unsigned n = points(row);

	return n > 1 && height(row, n - 1) > 0;
}

static void put_curve(FILE *out, unsigned i, const struct row *row)
{
	fprintf(out, "$curve%u << END\n", i);
	for (unsigned step = 0, n = points(row); step < n; step++)
		fprintf(out, "%g %g\n", beyond(step), height(row, step));
	fputs("END\n", out);
}

static void put_begin(FILE *out, const char *dir, const char *name, const struct report *r)
{
	fprintf(out, "reset\nset terminal svg size 900,540 noenhanced dynamic background rgb 'white'\n");
	fprintf(out, "set output \"%s/%s.svg\"\n", plain(dir), name);
	fprintf(out, "set title \"%s: %s, %s, clock %s\\nloop %s\\nagents %s; pinning %s\" font ',10'\n", name,
		plain(r->header.machine), plain(r->header.kernel), plain(r->header.clock), plain(r->header.loop),
		plain(r->header.agents), plain(r->header.pinning));
	fprintf(out, "set grid\nset rmargin 6\n");
}

/* Draws a curve for each of the case's rows in this unit, and a horizontal line for its baseline. */
static void plot_case(FILE *out, const struct report *r, const char *dir, const char *bench, const char *unit)
{
	unsigned curves[ROWS_MAX], n = 0;

	for (unsigned i = 0; i < r->n; i++)
		if (strcmp(r->rows[i].bench, bench) == 0 && strcmp(r->rows[i].unit, unit) == 0 &&
		    has_curve(&r->rows[i]))
			curves[n++] = i;
	if (!n)
		return;
	put_begin(out, dir, bench, r);
	for (unsigned i = 0; i < n; i++)
		put_curve(out, i, &r->rows[curves[i]]);
	fprintf(out,
		"set logscale xy\nset xlabel 'share of operations that are faster'\nset ylabel '%s'\nset key left "
		"top\n",
		unit);
	fprintf(out, "set xtics ('0' 1, '50 %%%%' 2, '90 %%%%' 10, '99 %%%%' 100, '99.9 %%%%' 1000, '99.99 %%%%' "
		     "10000, '99.999 %%%%' 100000)\nplot ");
	for (unsigned i = 0; i < n; i++) {
		const struct row *row = &r->rows[curves[i]];
		fprintf(out, "%s$curve%u with lines lw 2 lc %u title \"%s\"", i ? ", " : "", i, i + 1,
			plain(row->metric));
		if (isfinite(row->limit))
			fprintf(out, ", %g with lines dt 2 lc %u title \"limit: %s\"", row->limit, i + 1,
				plain(row->limit_name));
	}
	fputc('\n', out);
}

static void plot_ratios(FILE *out, const struct report *r, const char *dir)
{
	unsigned n = 0;

	for (unsigned i = 0; i < r->n; i++)
		n += isfinite(r->rows[i].ratio);
	if (!n)
		return;
	put_begin(out, dir, "ratios", r);
	fputs("$ratios << END\n", out);
	for (unsigned i = 0; i < r->n; i++)
		if (isfinite(r->rows[i].ratio))
			fprintf(out, "\"%s %s (%s)\" %g\n", plain(r->rows[i].bench), plain(r->rows[i].metric),
				plain(r->rows[i].unit), r->rows[i].ratio);
	fputs("END\nset logscale y\nset style fill solid 0.6\nset boxwidth 0.7\nunset key\nset xtics rotate by -40 "
	      "font ',8'\n"
	      "set rmargin 12\nset ylabel 'times its limit (1/s: share of it)'\nplot $ratios using 2:xtic(1) with "
	      "boxes, 1 with lines lw 2\n",
	      out);
}

/* Draws how the costs in `paxbench scale` grow with the observers. Its rows are named "OBSERVERS: FIGURE", and only
 * those of the smallest cluster have no baseline. */
static void plot_growth(FILE *out, const struct report *r, const char *dir)
{
	const char *figures[ROWS_MAX];
	unsigned n = 0;

	for (const struct row *row = r->rows; row < r->rows + r->n; row++)
		if (strcmp(row->bench, "scale") == 0 && strchr(row->metric, ':') && !row->limit_name[0] && !row->errors)
			figures[n++] = strchr(row->metric, ':');
	if (!n)
		return;
	put_begin(out, dir, "scale-growth", r);
	for (unsigned i = 0; i < n; i++) {
		fprintf(out, "$growth%u << END\n", i);
		for (const struct row *row = r->rows; row < r->rows + r->n; row++)
			if (strcmp(row->bench, "scale") == 0 && strstr(row->metric, figures[i]) && !row->errors)
				fprintf(out, "%d %g\n", atoi(row->metric), row->limit_name[0] ? row->ratio : 1);
		fputs("END\n", out);
	}
	fputs("set logscale x\nset xrange [*:300]\nset yrange [0:]\nset key left top\nset xlabel 'observers'\n"
	      "set ylabel 'times the cost in the smallest cluster'\nplot ",
	      out);
	for (unsigned i = 0; i < n; i++)
		fprintf(out, "%s$growth%u using 1:2:xtic(1) with linespoints lw 2 pt 7 title \"%s\"", i ? ", " : "", i,
			plain(figures[i] + strlen(": ")));
	fputc('\n', out);
}

static bool is_earlier(const struct report *r, unsigned row)
{
	for (unsigned i = 0; i < row; i++)
		if (strcmp(r->rows[i].bench, r->rows[row].bench) == 0)
			return true;
	return false;
}

/* Returns the unit of the case's first curve, or "" if it has none. */
static const char *unit_of(const struct report *r, const char *bench)
{
	for (unsigned i = 0; i < r->n; i++)
		if (strcmp(r->rows[i].bench, bench) == 0 && has_curve(&r->rows[i]))
			return r->rows[i].unit;
	return "";
}

bool report_can_plot(void)
{
	bool can = find_command("gnuplot", NULL) == 0;

	if (!can)
		print_error("paxbench: gnuplot is not installed (Debian: gnuplot-nox): nothing will be drawn\n");
	return can;
}

int report_plot(const struct report *r, const char *dir)
{
	FILE *out = popen("gnuplot", "we");

	if (!out) {
		int rc = -errno;
		print_error("paxbench: cannot start gnuplot: %s\n", strerror(-rc));
		return rc;
	}
	void (*before)(int) = signal(SIGPIPE, SIG_IGN); /* survive if gnuplot exits early on an error */
	for (unsigned i = 0; i < r->n; i++)
		if (!is_earlier(r, i))
			plot_case(out, r, dir, r->rows[i].bench, unit_of(r, r->rows[i].bench));
	plot_growth(out, r, dir);
	plot_ratios(out, r, dir);
	int status = pclose(out);
	signal(SIGPIPE, before);
	if (status)
		print_error("paxbench: gnuplot failed: pictures are missing in %s\n", dir);
	return status ? -EIO : 0;
}
