/* SPDX-License-Identifier: Apache-2.0 */
/*
 * summary: a run in a few lines for people who have not met paxshm: each path in plain words, its p50, the limit beside
 * it, the ratio. README shows it. What was not measured has no line.
 */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "report.h"
#include "../lib/base.h"

struct line {
	const char *bench, *metric; /* of the row; # stands for a number */
	const char *path;           /* %s: that number; or how many processes there were */
	const char *limit;          /* what it is; NULL: as in the line above, or a bound that needs no name */
	bool slowest;               /* one in a hundred, and not the median */
};

static const struct line lines[] = {
	{ "local", "pair", "acquire and release a lock that this host has", "a robust process-shared mutex", false },
	{ "quorum", "leader", "acquire a lock that the cluster must grant, on the leader's host", "a TCP and a futex round trip", false },
	{ "quorum", "voter", "the same, on another voter", NULL, false },
	{ "quorum", "observer", "the same, on an observer", NULL, false },
	{ "handoff", "same host, slept", "hand a lock to a waiter on the same host, both asleep", "a fair futex lock", false },
	{ "handoff", "other host, rested", "hand a lock to a waiter on another host, all asleep", "the same round trips after as long a rest", false },
	{ "contended", "two processes", "two programs of one host compete for one lock", "a fair ticket lock", false },
	{ "throughput", "distinct keys", "acquire and release, %s programs, distinct keys", "the same on a one-host cluster", false },
	{ "lookup", "# keys, random", "look up the holder among %s locks, random key", "two dependent random memory loads", false },
	{ "names", "# names, lookup", "look up the program behind a name", "the holder among as many locks", false },
	{ "names", "# programs, start", "start a program under a name, until it runs", "without a name", false },
	{ "message", "same host", "64 bytes to another program of the host, and back", "a UNIX socket round trip", false },
	{ "message", "other host", "the same to another host", "a TCP and two UNIX socket round trips", false },
	{ "message", "locks beside batches", "acquire beside 100,000 messages a second, sent in batches, p99", "without them", true },
	{ "table", "beside key, elsewhere", "memory for a lock in a full table, without the 64 bytes for its key", NULL, false },
	{ "table", "beside key, owned", "the same on a host that can hold all of them", NULL, false },
	{ "repair", "last of #", "program with %s locks killed, until a waiter has the last one", NULL, false },
	{ "repair", "quorum meanwhile", "acquires of other programs meanwhile, p99", "without that death", true },
	{ "failover", "agent killed", "leader's agent killed, until the next grant", "the start of a program", false },
	{ "failover", "host lost", "leader's host lost, until the next grant", "the leader lease", false },
	{ "power", "back to first lock", "all hosts lose their power: from a majority's return to the first lock", "what is left of the leases of before, and 2 s", false },
};

static bool matches(const char *pattern, const char *metric, unsigned long *ret_number)
{
	for (; *pattern && *pattern != '#'; pattern++, metric++)
		if (*pattern != *metric)
			return false;
	if (!*pattern)
		return !*metric;
	char *end;
	*ret_number = strtoul(metric, &end, 10);
	return end > metric && strcmp(pattern + 1, end) == 0;
}

/* The last one: among the most keys. */
static const struct row *find(const struct report *r, const struct line *line, unsigned long *ret_number)
{
	for (unsigned i = r->n; i-- > 0;)
		if (strcmp(r->rows[i].bench, line->bench) == 0 && matches(line->metric, r->rows[i].metric, ret_number))
			return &r->rows[i];
	return NULL;
}

static void put_count(FILE *out, unsigned long n)
{
	if (n == 1000000)
		fputs("a million", out);
	else if (n >= 1000)
		fprintf(out, "%lu,%03lu", n / 1000, n % 1000);
	else
		fprintf(out, "%lu", n);
}

static void put_figure(FILE *out, double v, const char *unit)
{
	bool rate = strcmp(unit, "1/s") == 0;

	if (!isfinite(v)) {
		fputs("-", out);
		return;
	}
	if (v >= 999500)
		fprintf(out, "%.1f million", v / 1e6);
	else if (rate && v >= 1e4) /* only the thousands are worth reading */
		put_count(out, 1000 * (unsigned long)round(v / 1e3));
	else if (v >= 9.95)
		put_count(out, (unsigned long)round(v));
	else
		fprintf(out, "%.*f", v < 1 ? 2 : 1, v);
	fprintf(out, " %s", rate ? "a second" : strcmp(unit, "B") == 0 ? "bytes"
								       : unit);
}

static void put_path(FILE *out, const char *path, unsigned long number)
{
	const char *at = strstr(path, "%s");

	fprintf(out, "| %.*s", at ? (int)(at - path) : (int)strlen(path), path);
	if (at)
		put_count(out, number);
	fprintf(out, "%s | ", at ? at + 2 : "");
}

static void put_line(FILE *out, const struct line *line, const struct row *row, unsigned long number)
{
	double ratio = line->slowest ? row->ratio_p99 : row->ratio;

	put_path(out, line->path, number);
	put_figure(out, line->slowest ? row->p99 : row->p50, row->unit);
	fprintf(out, " | %s%s", line->limit ? line->limit : "", line->limit ? ": " : "");
	put_figure(out, line->slowest ? row->limit_p99 : row->limit, row->unit);
	if (row->errors)
		fputs(" | ERRORS |\n", out);
	else if (isfinite(ratio))
		fprintf(out, " | %.*f |\n", ratio < 0.1 ? 2 : 1, ratio);
	else
		fputs(" | - |\n", out);
}

void report_tell_summary(const struct report *r, FILE *out)
{
	const struct report_header *h = &r->header;

	fputs("| path | p50 | limit beside it | ratio |\n|---|--:|---|--:|\n", out);
	for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
		unsigned long number = r->processes;
		const struct row *row = find(r, &lines[i], &number);
		if (row)
			put_line(out, &lines[i], row, number);
	}
	fprintf(out, "\nMeasured on %s, %s, clock %s.\nAgents: %s; pinning: %s;\nloop %s.\n", h->machine, h->kernel, h->clock, h->agents, h->pinning, h->loop);
}
