/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/spaces/space_survey.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tools/paxctl/common/account_names.h"
#include "tools/paxctl/common/voters.h"

#define ANSWER_MS 1000u  /* for the agent of one space */
#define SURVEY_MS 10000u /* for all of them; the metrics unit gives up after 25 s */
#define THREADS 4u       /* the agent lets one user have only a few handshakes at a time */

bool space_runs(const struct space_state *space)
{
	return space->info.flags & PAXSHM_SPACE_RUNS;
}

bool space_is_site(const struct space_state *space)
{
	return strcmp(space->info.name, SITE_SPACE) == 0;
}

/* ---- the list ---- */

static bool is_meant(const struct paxshm_space_info *info, const char *name)
{
	if (!name || !*name)
		return true;
	if (strcmp(name, SITE_SPACE) == 0)
		return info->flags & PAXSHM_SPACE_DEFAULT;
	if (strcmp(name, "user") == 0)
		return info->uid == geteuid() && strcmp(info->name, SITE_SPACE) != 0;
	return strcmp(name, info->name) == 0;
}

static int compare_spaces(const void *left, const void *right)
{
	const struct space_state *a = left, *b = right;
	int by_kind = space_is_site(b) - space_is_site(a);

	return by_kind ? by_kind : strverscmp(a->info.name, b->info.name);
}

int space_survey_list(struct space_survey *ret, const struct common *common)
{
	static struct paxshm_space_info infos[PAXSHM_SPACES_MAX];
	struct paxshm_options options = session_options(common, PAXSHM_LOOK);
	struct space_survey survey = { .is_partial = common->space && *common->space };
	char by_number[PAXSHM_NAME_BYTES];
	const char *meant = space_by_number(common->space, by_number);

	infos[0].size = sizeof(infos[0]);
	int n = paxshm_spaces(&options, infos, ARRAY_LEN(infos));

	if (n < 0)
		return n;
	survey.spaces = calloc((size_t)n + 1, sizeof(*survey.spaces));
	if (!survey.spaces)
		return -ENOMEM;
	if (n)
		memcpy(survey.cluster, infos[0].cluster, sizeof(survey.cluster));
	for (int i = 0; i < n; i++)
		if (is_meant(&infos[i], meant))
			survey.spaces[survey.n++].info = infos[i];
	qsort(survey.spaces, survey.n, sizeof(*survey.spaces), compare_spaces);
	*ret = survey;
	return 0;
}

void space_survey_release(struct space_survey *survey)
{
	free(survey->spaces);
	*survey = (struct space_survey){ 0 };
}

/* ---- one space ---- */

/* Notes the voters, and the first one that is not ready. A voter that does not run the space yet has no link in it. */
static void read_voters(paxshm_session *s, struct space_state *space)
{
	struct paxshm_host host = PAXSHM_INIT(host);
	unsigned n = 0;

	for (uint32_t cursor = 0; paxshm_next_host(s, &cursor, &host) > 0;) {
		if (!is_voter(&host))
			continue;
		if (n < ARRAY_LEN(space->voters))
			space->voters[n++] = host.id;
		if (!*space->trouble && (!host.linked || host.role == PAXSHM_ROLE_VOTELESS))
			snprintf(space->trouble, sizeof(space->trouble), "the voter %s %s", host.name,
				 host.linked ? "has no vote" : "is not connected, or does not run this space");
	}
}

static int read_state(paxshm_session *s, struct space_state *space)
{
	struct paxshm_era era = PAXSHM_INIT(era);

	space->status.size = sizeof(space->status);
	space->names.size = sizeof(space->names);
	int rc = paxshm_status(s, 0, &space->status);

	if (rc < 0)
		return rc;
	(void)paxshm_name_room(s, &space->names); /* on failure the capacity stays 0 */
	space->era = paxshm_era(s, &era) == 0 ? era.era : 0;
	space->serving = space->status.quorum && space->status.lease_until_ns > paxshm_deadline_ms(0) &&
			 !paxshm_obstacle(s) && !space->status.lacks;
	space->changes_voters = next_text(s, space->trouble);
	read_voters(s, space);
	if (!*space->trouble && !space->status.quorum)
		strcpy(space->trouble, "it has no quorum");
	if (!*space->trouble && era.record < 0 && era.record != -EAGAIN)
		strcpy(space->trouble, "this voter cannot write its era file: free or repair its disk");
	return 0;
}

static void enter(struct space_state *space, const struct common *common, space_action *act, void *context)
{
	struct paxshm_options options = session_options(common, PAXSHM_LOOK);
	paxshm_session *s;

	options.space = space->info.name;
	options.agent_timeout_ms = space->is_late ? 0 : ANSWER_MS;
	int rc = paxshm_open(&s, &options);

	if (rc == 0) {
		rc = act(s, context);
		paxshm_close(s);
	}
	space->answers = rc == 0;
	space->changes_voters |= !space->answers;
	if (rc == -ENOTCONN)
		strcpy(space->trouble, "its agent on this host does not answer");
	else if (rc < 0)
		snprintf(space->trouble, sizeof(space->trouble), "%s", open_error_text(rc));
}

void space_enter(struct space_state *space, const struct common *common, space_action *act, void *context)
{
	if (space->answers)
		enter(space, common, act, context);
}

struct reading {
	struct space_state *space;
	space_reader *reader;
};

static int read_space(paxshm_session *s, void *context)
{
	const struct reading *reading = context;
	int rc = read_state(s, reading->space);

	return rc == 0 && reading->reader ? reading->reader(s, reading->space) : rc;
}

/* ---- all of them ---- */

struct pass {
	struct space_survey *survey;
	const struct common *common;
	space_reader *reader;
	uint64_t deadline_ns;
	unsigned next; /* atomic: the first space that no thread has taken */
};

static void *visit_spaces(void *argument)
{
	struct pass *pass = argument;
	unsigned i;

	while ((i = __atomic_fetch_add(&pass->next, 1, __ATOMIC_RELAXED)) < pass->survey->n) {
		struct space_state *space = &pass->survey->spaces[i];

		if (!space_runs(space))
			continue;
		if (paxshm_deadline_ms(0) < pass->deadline_ns) {
			enter(space, pass->common, read_space, &(struct reading){ space, pass->reader });
		} else {
			space->changes_voters = true;
			strcpy(space->trouble, "it was not asked, because too many other spaces did not answer");
		}
	}
	return NULL;
}

/* Marks a space as unsettled if its configured voters differ from the site's. After a reload, it may look settled only
 * because it has not read the new configuration yet. */
static void compare_voters(const struct space_state *site, struct space_state *space)
{
	if (!site->answers || !space->answers || memcmp(site->voters, space->voters, sizeof(site->voters)) == 0)
		return;
	space->changes_voters = true;
	strcpy(space->trouble, "it has not read the site's new list of voters yet");
}

int space_survey_take(struct space_survey *ret, const struct common *common)
{
	return space_survey_take_with(ret, common, NULL);
}

int space_survey_take_with(struct space_survey *ret, const struct common *common, space_reader *reader)
{
	struct pass pass = { .survey = ret, .common = common, .reader = reader };
	pthread_t helpers[THREADS - 1];
	unsigned n_helpers = 0;
	int rc = space_survey_list(ret, common);

	if (rc < 0)
		return rc;
	pass.deadline_ns = paxshm_deadline_ms(SURVEY_MS);
	while (n_helpers + 1 < MIN(THREADS, ret->n) && !pthread_create(&helpers[n_helpers], NULL, visit_spaces, &pass))
		n_helpers++;
	visit_spaces(&pass);
	while (n_helpers)
		pthread_join(helpers[--n_helpers], NULL);
	for (unsigned i = 1; i < ret->n && space_is_site(ret->spaces); i++)
		compare_voters(ret->spaces, &ret->spaces[i]);
	return 0;
}

/* ---- at least one ---- */

/* Opens and reads the default space, or else the first one listed. If none is listed, the open makes the agent explain
 * its refusal; should it succeed, the array has room for one more element. */
static int open_default(struct space_survey *survey, const struct common *common, space_reader *reader)
{
	struct paxshm_options options = session_options(common, PAXSHM_LOOK | PAXSHM_OPEN_RETURN);
	struct space_state *space = survey->spaces;
	paxshm_session *s;

	for (unsigned i = 0; i < survey->n; i++)
		if (survey->spaces[i].info.flags & PAXSHM_SPACE_DEFAULT)
			space = &survey->spaces[i];
	options.space = survey->n ? space->info.name : SITE_SPACE;
	int rc = paxshm_open(&s, &options);

	if (rc < 0)
		return rc;
	survey->n = MAX(survey->n, 1u);
	snprintf(space->info.name, sizeof(space->info.name), "%s", paxshm_space(s));
	space->info.flags |= PAXSHM_SPACE_RUNS;
	space->answers = space->is_late = true;
	rc = read_space(s, &(struct reading){ space, reader });
	paxshm_close(s);
	return rc;
}

int space_survey_take_at_least_one(struct space_survey *ret, const struct common *common, space_reader *reader)
{
	int rc = space_survey_take_with(ret, common, reader);

	if (rc < 0)
		return rc;
	for (unsigned i = 0; i < ret->n; i++)
		if (space_runs(&ret->spaces[i]))
			return 0;
	rc = open_default(ret, common, reader);
	if (rc < 0)
		space_survey_release(ret);
	return rc;
}
