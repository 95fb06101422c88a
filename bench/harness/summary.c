/* SPDX-License-Identifier: Apache-2.0 */
/* summary: prints a table of five main results: the operation, its p50, its baseline and the ratio. Each baseline is a
 * lower bound (floor.h) or a real alternative. An operation that was not measured has no line. */
#include <math.h>
#include <string.h>

#include "bench/harness/key.h"
#include "bench/harness/report.h"
#include "lib/base/base.h"
#include "lib/base/print.h"

struct line {
	const char *bench, *metric; /* the name of the report's row with this result */
	const char *path;
	const char *limit; /* the baseline's name; NULL unless it is a lower bound or an alternative */
};

static const struct line lines[] = {
	{ "local", "pair", "acquire and release a lock that this host has", "a robust process-shared mutex" },
	{ "quorum", "leader", "acquire a lock that the cluster must grant, on the leader's host", "floor" },
	{ "quorum", "observer", "the same, on an observer", "floor" },
	{ "message", "other host", "64 bytes to a program on another host, and back", "floor" },
	{ "failover", "host lost", "leader's host lost, until the next grant", NULL },
};

static const struct row *find(const struct report *r, const struct line *line)
{
	for (unsigned i = 0; i < r->n; i++)
		if (strcmp(r->rows[i].bench, line->bench) == 0 && strcmp(r->rows[i].metric, line->metric) == 0)
			return &r->rows[i];
	return NULL;
}

static void put_figure(FILE *out, double v, const char *unit)
{
	int decimals = v < 1 ? 2 : v < 9.95;

	if (isfinite(v))
		print_to(out, "%.*f %s", decimals, v, unit);
	else
		print_to(out, "-");
}

static void put_line(FILE *out, const struct line *line, const struct row *row)
{
	print_to(out, "| %s | ", line->path);
	put_figure(out, row->p50, row->unit);
	print_to(out, " | %s%s", line->limit ? line->limit : "", line->limit ? ": " : "");
	put_figure(out, line->limit ? row->limit : NAN, row->unit);
	if (row->errors)
		print_to(out, " | ERRORS |\n");
	else if (line->limit && isfinite(row->ratio))
		print_to(out, " | %.1f |\n", row->ratio);
	else
		print_to(out, " | - |\n");
}

void report_print_summary(const struct report *r, FILE *out)
{
	const struct report_header *h = &r->header;

	print_to(out, "| path | p50 | compared with | ratio |\n|---|--:|---|--:|\n");
	for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
		const struct row *row = find(r, &lines[i]);

		if (row)
			put_line(out, &lines[i], row);
	}
	print_to(out, "\nMeasured on %s, %s, clock %s.\nAgents: %s; pinning: %s;\nloop %s.\nKeys: " KEYS_TEXT ".\n",
		 h->machine, h->kernel, h->clock, h->agents, h->pinning, h->loop);
}
