/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/spaces/all_spaces.h"

#include <string.h>

#include "lib/base/print.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/print_job.h"
#include "tools/paxctl/common/voters.h"

/* Brings an observer's tables up to date, because the leader delays a part of the log for observers. A linearizable
 * lookup of any name fetches that part. If it fails, the command shows what this host knows. */
static int catch_up(paxshm_session *s, struct space_state *space)
{
	struct paxshm_who who = PAXSHM_INIT(who);

	if (space->status.role != PAXSHM_ROLE_VOTER && space->status.leader_id)
		(void)paxshm_lookup(s, "-", 1, PAXSHM_LINEARIZABLE, &who);
	return 0;
}

int all_spaces_fail(int rc)
{
	print_error("paxctl: %s\n", open_error_text(rc));
	return rc == PAXSHM_NO_QUORUM ? EXIT_NO_QUORUM : EXIT_NO_AGENT;
}

int all_spaces_open(struct space_survey *ret, const struct common *common)
{
	int rc = space_survey_take_at_least_one(ret, common, catch_up);

	return rc < 0 ? all_spaces_fail(rc) : 0;
}

void all_spaces_enter(struct space_survey *all, const struct common *common, space_action *act, void *context)
{
	for (unsigned i = 0; i < all->n; i++) {
		job_view_enter_space();
		space_enter(&all->spaces[i], common, act, context);
	}
}

/* Returns the first space that answered, or NULL. Only such a space can tell this host's role. */
static const struct space_state *first_to_answer(const struct space_survey *all)
{
	for (unsigned i = 0; i < all->n; i++)
		if (all->spaces[i].answers)
			return &all->spaces[i];
	return NULL;
}

static bool may_lack_some(const struct space_survey *all)
{
	const struct space_state *space = first_to_answer(all);

	if (all->n == 1 && space_is_site(all->spaces))
		return false;
	return !space || space->status.role != PAXSHM_ROLE_VOTER;
}

bool all_spaces_on_observer(const struct space_survey *all)
{
	return first_to_answer(all) && may_lack_some(all);
}

bool space_is_silent(const struct space_state *space)
{
	return space_runs(space) && !space->answers;
}

bool space_lacks_quorum(const struct space_state *space)
{
	return space->answers && !space->status.quorum;
}

/* Returns the number of the spaces that `matches` selects, and the first of them. */
static unsigned count(const struct space_survey *all, bool (*matches)(const struct space_state *),
		      const struct space_state **ret_first)
{
	unsigned n = 0;

	for (unsigned i = 0; i < all->n; i++)
		if (matches(&all->spaces[i]) && !n++)
			*ret_first = &all->spaces[i];
	return n;
}

static int survey_exit_status(const struct space_survey *all)
{
	const struct space_state *first;

	if (count(all, space_is_silent, &first))
		return EXIT_NO_AGENT;
	return count(all, space_lacks_quorum, &first) ? EXIT_NO_QUORUM : 0;
}

/* Reports `n` spaces with the same trouble, and names only the first. Without a majority of the voters there may be
 * hundreds. */
static void report(const char *command, const struct space_state *first, unsigned n, const char *effect,
		   const char *cause)
{
	char more[32] = "";

	if (n > 1)
		snprintf(more, sizeof(more), " and %u more", n - 1);
	print_error("paxctl: %s: %s the space \"%s\"%s: %s (see paxctl spaces)\n", command, effect, first->info.name,
		    more, cause);
}

int all_spaces_report(const struct space_survey *all, const char *command)
{
	const struct space_state *first = NULL;
	unsigned n;

	fflush(stdout);
	if ((n = count(all, space_is_silent, &first)))
		report(command, first, n, "left out", first->trouble);
	if ((n = count(all, space_lacks_quorum, &first)))
		report(command, first, n, "no quorum in", "the answer may be out of date");
	if (all_spaces_on_observer(all))
		print_error("paxctl: %s: this host is an observer, and sees only the spaces that run on it; a voter "
			    "sees all\n",
			    command);
	return survey_exit_status(all);
}

json_t *all_spaces_add_json(const struct space_survey *all, json_t *out)
{
	json_t *entered = json_array(), *silent = json_array();

	for (unsigned i = 0; i < all->n; i++) {
		const struct space_state *space = &all->spaces[i];

		if (space_runs(space))
			json_array_append_new(space->answers ? entered : silent,
					      json_text(space->info.name, strlen(space->info.name)));
	}
	json_object_set_new(out, "spaces", entered);
	json_object_set_new(out, "silent_spaces", silent);
	json_object_set_new(out, "sees_all_spaces", json_boolean(!may_lack_some(all)));
	return out;
}

json_t *json_add_space(json_t *object, const char *space)
{
	json_object_set_new(object, "space", json_text(space, strlen(space)));
	return object;
}
