/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/views/metrics/metrics_totals.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/number.h"
#include "lib/base/print.h"

#define MARK "# counted "
#define ALL_SPACES "*"

/* The largest increase that is accepted; in microseconds it is nine years. A space's programs can overwrite its
 * histograms, and a huge value would ruin the precision of all users' totals. */
#define STEP_MAX (1ull << 48)

/* A histogram is its buckets, which are not cumulative here, and then its sum. */
enum { REFUSALS, REVOCATIONS, EVICTIONS, DEATHS, COLD, WAIT = COLD + PAXSHM_BUCKETS + 1 };

static_assert(WAIT + PAXSHM_BUCKETS + 1 == TOTALS_COUNTS, "every count has a place");

static const struct space_counts nothing = { .is_known = true };

/* ---- the file ---- */

static bool parse_counts(const char *text, struct space_counts *ret)
{
	size_t len = strcspn(text, " \n");

	if (len == 0 || len >= sizeof(ret->name))
		return false;
	*ret = (struct space_counts){ .is_known = text[len] == ' ' };
	memcpy(ret->name, text, len);
	text += len;
	for (unsigned i = 0; ret->is_known && text && i < TOTALS_COUNTS; i++)
		text = *text == ' ' ? number_scan(text + 1, &ret->at[i]) : NULL;
	return text && *text == '\n';
}

static bool take_line(struct totals *t, const char *line)
{
	struct space_counts counts;

	if (strncmp(line, MARK, strlen(MARK)) != 0)
		return true;
	if (!parse_counts(line + strlen(MARK), &counts) || t->n == ARRAY_LEN(t->spaces))
		return false;
	if (strcmp(counts.name, ALL_SPACES) == 0)
		t->all = counts;
	else
		t->spaces[t->n++] = counts;
	return true;
}

void totals_read(struct totals *ret, const char *path)
{
	char line[sizeof(MARK) + PAXSHM_NAME_BYTES + TOTALS_COUNTS * sizeof(" 18446744073709551615")];
	FILE *in = fopen(path, "re");
	bool is_sound = in != NULL;

	ret->all.is_known = false;
	ret->n = 0;
	while (is_sound && fgets(line, sizeof(line), in))
		is_sound = take_line(ret, line);
	ret->all.is_known &= is_sound;
	if (in)
		fclose(in);
}

static void write_counts(const struct space_counts *counts, FILE *out)
{
	print_to(out, MARK "%s", counts->name);
	for (unsigned i = 0; counts->is_known && i < TOTALS_COUNTS; i++)
		print_to(out, " %" PRIu64, counts->at[i]);
	print_to(out, "\n");
}

/* The totals come last, so a file that a power cut has shortened has none. */
void totals_write(const struct totals *t, FILE *out)
{
	if (!t->all.is_known)
		return;
	for (unsigned i = 0; i < t->n; i++)
		if (!t->spaces[i].is_known || memcmp(t->spaces[i].at, nothing.at, sizeof(nothing.at)) != 0)
			write_counts(&t->spaces[i], out);
	write_counts(&t->all, out);
}

/* ---- counting ---- */

static void take_histogram(uint64_t *at, const struct paxshm_histogram *h)
{
	for (unsigned i = 0; i < PAXSHM_BUCKETS; i++)
		at[i] = h->buckets[i] - (i ? h->buckets[i - 1] : 0);
	at[PAXSHM_BUCKETS] = h->sum_us;
}

static struct space_counts counts_of(const struct space_state *space)
{
	struct space_counts counts = { .is_known = true,
				       .at = { [REFUSALS] = space->status.refusals,
					       [REVOCATIONS] = space->status.revocations,
					       [EVICTIONS] = space->status.evictions,
					       [DEATHS] = space->status.deaths } };

	take_histogram(counts.at + COLD, &space->timings.cold);
	take_histogram(counts.at + WAIT, &space->timings.wait);
	return counts;
}

static struct space_counts counts_before(const struct totals *before, const char *name)
{
	if (!before->all.is_known)
		return (struct space_counts){ .is_known = false };
	for (unsigned i = 0; i < before->n; i++)
		if (strcmp(before->spaces[i].name, name) == 0)
			return before->spaces[i];
	return nothing;
}

/* Adds a space's increase from `then` to `now` to the totals. If any count has fallen, the space has a new agent state,
 * which began at 0. */
static void add_step(struct space_counts *all, const struct space_counts *then, const struct space_counts *now)
{
	for (unsigned i = 0; i < TOTALS_COUNTS; i++)
		if (now->at[i] < then->at[i])
			then = &nothing;
	for (unsigned i = 0; i < TOTALS_COUNTS; i++)
		if (now->at[i] - then->at[i] > STEP_MAX)
			return;
	for (unsigned i = 0; i < TOTALS_COUNTS; i++)
		all->at[i] += now->at[i] - then->at[i];
}

static bool is_surveyed(const struct space_survey *survey, const char *name)
{
	for (unsigned i = 0; i < survey->n; i++)
		if (strcmp(survey->spaces[i].info.name, name) == 0)
			return true;
	return false;
}

/* Keeps the records of the spaces that --space has left out, which would otherwise be counted again from 0. */
static void keep_the_others(struct totals *ret, const struct totals *before, const struct space_survey *survey)
{
	for (unsigned i = 0; before->all.is_known && i < before->n && ret->n < ARRAY_LEN(ret->spaces); i++)
		if (!is_surveyed(survey, before->spaces[i].name))
			ret->spaces[ret->n++] = before->spaces[i];
}

void totals_advance(struct totals *ret, const struct totals *before, const struct space_survey *survey)
{
	if (survey->n == 0) { /* the site's agent has not answered, and the spaces may still run */
		*ret = *before;
		return;
	}
	ret->all = before->all.is_known ? before->all : (struct space_counts){ .name = ALL_SPACES };
	ret->n = 0;
	for (const struct space_state *space = survey->spaces; space < survey->spaces + survey->n; space++) {
		if (space_is_site(space))
			continue;
		ret->all.is_known = true;
		if (!space_runs(space))
			continue;
		struct space_counts then = counts_before(before, space->info.name);
		struct space_counts now = space->answers ? counts_of(space) : then;

		if (then.is_known)
			add_step(&ret->all, &then, &now);
		memcpy(now.name, space->info.name, sizeof(now.name));
		ret->spaces[ret->n++] = now;
	}
	if (survey->is_partial)
		keep_the_others(ret, before, survey);
}

void totals_sum(struct totals *ret, const struct space_survey *survey)
{
	ret->all = (struct space_counts){ .name = ALL_SPACES };
	ret->n = 0;
	for (const struct space_state *space = survey->spaces; space < survey->spaces + survey->n; space++) {
		struct space_counts now = counts_of(space);

		ret->all.is_known |= !space_is_site(space);
		if (space->answers && !space_is_site(space))
			add_step(&ret->all, &nothing, &now);
	}
}

/* ---- the metrics ---- */

static void print_counter(struct prometheus *p, const char *name, uint64_t value, const char *help)
{
	prometheus_family(p, name, "counter", help);
	prometheus_series(p, (const char *[]){ "space", ALL_SPACES, NULL }, (double)value);
}

static void print_histogram(struct prometheus *p, const char *name, const uint64_t *bounds_us, const uint64_t *at,
			    const char *help)
{
	struct paxshm_histogram h = { .sum_us = at[PAXSHM_BUCKETS] };

	for (unsigned i = 0; i < PAXSHM_BUCKETS; i++)
		h.buckets[i] = h.count += at[i];
	prometheus_family(p, name, "histogram", help);
	prometheus_buckets(p, ALL_SPACES, bounds_us, &h);
}

/* Returns the histograms' bucket bounds from any space that has reported timings. They are the same for all spaces. */
static const uint64_t *find_bounds_us(const struct space_survey *survey)
{
	for (unsigned i = 0; i < survey->n; i++)
		if (survey->spaces[i].timings.size)
			return survey->spaces[i].timings.bounds_us;
	return NULL;
}

void print_total_metrics(struct prometheus *p, const struct totals *t, const struct space_survey *survey)
{
	const uint64_t *at = t->all.at, *bounds_us = find_bounds_us(survey);
	uint32_t sessions = 0;

	if (!t->all.is_known)
		return;
	for (const struct space_state *space = survey->spaces; space < survey->spaces + survey->n; space++)
		if (space->answers && !space_is_site(space))
			sessions += space->status.sessions - MIN(space->status.sessions, space->status.session != 0);
	prometheus_family(p, "spaces_sessions", "gauge", "Open sessions of all spaces, without those of this command.");
	prometheus_series(p, (const char *[]){ "space", ALL_SPACES, NULL }, sessions);
	print_counter(p, "spaces_refusals_total", at[REFUSALS], "Tries in all spaces that found the lock busy.");
	print_counter(p, "spaces_revocations_total", at[REVOCATIONS],
		      "Locks of all spaces returned because another host requested them.");
	print_counter(p, "spaces_evictions_total", at[EVICTIONS],
		      "Idle locks of all spaces evicted after keep_ms, or to make room.");
	print_counter(p, "spaces_deaths_total", at[DEATHS], "Exclusive locks of all spaces whose holder died.");
	if (!bounds_us)
		return;
	print_histogram(p, "spaces_cold_acquire_seconds", bounds_us, at + COLD,
			"Acquires in all spaces that asked the agent for a free lock.");
	print_histogram(p, "spaces_wait_seconds", bounds_us, at + WAIT,
			"Acquires in all spaces that waited for a lock that another thread or a host had.");
}
