/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/cases/breakdown.h"

#include <stdio.h>

#include "lib/base/base.h"
#include "bench/cases/quorum.h"

enum leg { LEG_TAKEN, LEG_SENT, LEG_CHOSEN, LEG_GRANTED, LEG_RUNS, LEGS };

static const char *const leg_names[LEGS] = {
	[LEG_TAKEN] = "to agent",   [LEG_SENT] = "sending",    [LEG_CHOSEN] = "agreeing",
	[LEG_GRANTED] = "granting", [LEG_RUNS] = "to program",
};

struct sums {
	uint64_t n, leg_ns[LEGS];
};

/* Sums the times between an acquire's stamps. It skips missing or unordered stamps, as after a change of leader. */
static void add(struct worker *w, uint64_t start_ns, const struct paxshm_grant *grant, uint64_t end_ns)
{
	const uint64_t *stamp_ns = grant->stamp_ns,
		       at[LEGS + 1] = { start_ns, stamp_ns[0], stamp_ns[1], stamp_ns[2], stamp_ns[3], end_ns };
	struct sums *sums = worker_shared(w);

	for (unsigned i = 0; i < LEGS; i++)
		if (at[i + 1] < at[i])
			return;
	for (unsigned i = 0; i < LEGS; i++)
		sums->leg_ns[i] += at[i + 1] - at[i];
	sums->n++;
}

static void report(struct bench *b, const char *name, const struct sums *sums)
{
	double n = (double)sums->n, whole = 0;
	char metric[40];

	for (unsigned i = 0; i < LEGS; i++)
		whole += (double)sums->leg_ns[i] / n / 1e3;
	for (unsigned i = 0; i < LEGS; i++) {
		snprintf(metric, sizeof(metric), "%s: %s", name, leg_names[i]);
		report_value(&b->report, "breakdown", metric, "us", (double)sums->leg_ns[i] / n / 1e3, sums->n,
			     "the whole", whole);
	}
}

void breakdown(struct bench *b, enum role role, const char *name)
{
	struct quorum_with with = { .cluster = &b->cluster, .role = role, .host = -1, .stamped = add };
	struct group_plan plan = quorum_plan(name, &with);

	plan.rate = b->rate;
	plan.shared_bytes = sizeof(struct sums);
	struct series *s = series_new(&plan);
	series_measure(&s, 1, b->seconds, "breakdown");
	const struct sums *sums = s->errors ? NULL : worker_shared(group_worker(&s->group, 0));
	if (!sums)
		report_failure(&b->report, "breakdown", name, "us", s->why);
	else if (!sums->n)
		report_failure(&b->report, "breakdown", name, "us", "no acquire passed every probe");
	else
		report(b, name, sums);
	series_free(s);
}
