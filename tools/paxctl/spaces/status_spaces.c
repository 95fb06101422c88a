/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/spaces/status_spaces.h"

#include <string.h>

#include "lib/base/print.h"
#include "tools/paxctl/common/escape.h"

bool survey_other_spaces(struct space_survey *ret, const struct common *common, const char *own)
{
	unsigned kept = 0;

	*ret = (struct space_survey){ 0 };
	if (common->space && *common->space)
		return true;
	int rc = space_survey_take(ret, common);

	if (rc < 0) {
		print_error("paxctl: cannot list the spaces: %s\n", open_error_text(rc));
		return false;
	}
	for (unsigned i = 0; i < ret->n; i++)
		if (space_runs(&ret->spaces[i]) && strcmp(ret->spaces[i].info.name, own) != 0)
			ret->spaces[kept++] = ret->spaces[i];
	ret->n = kept;
	return true;
}

unsigned count_unsettled(const struct space_survey *others)
{
	unsigned n = 0;

	for (unsigned i = 0; i < others->n; i++)
		n += *others->spaces[i].trouble != '\0';
	return n;
}

/* Prints the trouble of only the first matching space, because hundreds have the same trouble after a voter's
 * reboot. */
static void print_example(const struct space_survey *others, const char *heading, bool changes_voters)
{
	for (unsigned i = 0; i < others->n; i++) {
		const struct space_state *space = &others->spaces[i];

		if (*space->trouble && space->changes_voters == changes_voters) {
			print("%-9s space %s: %s\n", heading, space->info.name, space->trouble);
			return;
		}
	}
}

void print_other_spaces(const struct space_survey *others)
{
	unsigned unsettled = count_unsettled(others);

	if (!others->n)
		return;
	print("spaces    %u more on this host", others->n);
	if (unsettled)
		print(", %u not settled (see paxctl spaces)\n", unsettled);
	else
		print(", settled\n");
	print_example(others, "", false);
	print_example(others, "next", true);
}

void add_other_spaces(const struct space_survey *others, json_t *out)
{
	json_t *names = json_array();

	for (unsigned i = 0; i < others->n; i++) {
		const char *name = others->spaces[i].info.name;

		if (*others->spaces[i].trouble)
			json_array_append_new(names, json_text(name, strlen(name)));
	}
	json_object_set_new(out, "unsettled_spaces", names);
}
