/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/spaces/metrics_spaces.h"

#include <errno.h>

#include "lib/base/base.h"
#include "tools/paxctl/views/metrics/metrics_tables.h"

enum metric {
	UP,
	SERVING,
	SETTLED,
	ERA,
	GENERATION,
	SESSIONS,
	TABLE_USE,
	STARTS,
	REQUESTS,
	GRANTS,
	OVERWRITTEN,
	WAITED
};

static const struct {
	const char *name, *type, *help;
} metrics[] = {
	[UP] = { "space_up", "gauge", "1 if the agent of this space answered." },
	[SERVING] = { "space_serving", "gauge", "1 if this host can get locks of this space." },
	[SETTLED] = { "space_settled", "gauge",
		      "1 if all voters of this space are connected and vote, with no change pending." },
	[ERA] = { "space_era", "gauge", "Rises when a majority of the voters has lost the state of this space." },
	[GENERATION] = { "space_generation", "gauge",
			 "Rises when this space is resized, or removed and created again." },
	[SESSIONS] = { "space_sessions", "gauge", "Open sessions of this space on this host." },
	[TABLE_USE] = { "space_table_use_ratio", "gauge",
			"The used fraction of the fullest table of this space, including values." },
	[STARTS] = { "space_agent_starts_total", "counter", "Agents that have used the agent state of this space." },
	[REQUESTS] = { "space_requests_total", "counter", "Requests of programs to the agent of this space." },
	[GRANTS] = { "space_grants_total", "counter", "Locks and names that the agent of this space granted." },
	[OVERWRITTEN] = { "space_overwritten_total", "counter", "Gates of this space that a program had overwritten." },
	[WAITED] = { "space_wait_seconds_total", "counter",
		     "Time that acquires of this space have waited for a lock." },
};

int read_space_metrics(paxshm_session *s, struct space_state *space)
{
	space->timings.size = sizeof(space->timings);
	int rc = paxshm_timings(s, &space->timings);

	if (rc < 0) {
		space->timings.size = 0;
		return rc;
	}
	return space_is_site(space) ? 0 : tables_count_value_cells(s, space);
}

static double value_of(const struct space_state *space, enum metric metric)
{
	switch (metric) {
	case UP: return space->answers;
	case SERVING: return space->serving;
	case SETTLED: return !*space->trouble;
	case ERA: return space->era;
	case GENERATION: return space->info.generation;
	case SESSIONS: return space->status.sessions;
	case TABLE_USE: return tables_use_ratio(space);
	case STARTS: return (double)space->status.agent_starts;
	case REQUESTS: return (double)space->status.requests;
	case GRANTS: return (double)space->status.grants;
	case OVERWRITTEN: return (double)space->status.nonsense;
	case WAITED: return (double)space->timings.wait.sum_us / US_PER_S;
	}
	return 0;
}

static bool has_series(const struct space_state *space, enum metric metric)
{
	return !space_is_site(space) && (metric == UP ? space_runs(space) : space->answers);
}

void print_space_metrics(struct prometheus *p, const struct space_survey *survey)
{
	for (enum metric metric = 0; metric < ARRAY_LEN(metrics); metric++) {
		for (unsigned i = 0; i < survey->n; i++) {
			const struct space_state *space = &survey->spaces[i];

			if (!has_series(space, metric))
				continue;
			if (p->family != metrics[metric].name)
				prometheus_family(p, metrics[metric].name, metrics[metric].type, metrics[metric].help);
			prometheus_series(p, (const char *[]){ "space", space->info.name, NULL },
					  value_of(space, metric));
		}
	}
}
