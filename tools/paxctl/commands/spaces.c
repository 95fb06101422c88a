/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl spaces: the spaces that admit the caller, and the state of those that run on this host. */
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>

#include "lib/base/print.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/views/space_survey.h"

#define CELL 80

static const char *admits_text(const struct paxshm_space_info *info, char out[CELL])
{
	if (info->uid != PAXSHM_NO_ID) {
		const struct passwd *user = getpwuid(info->uid);

		user ? snprintf(out, CELL, "user %s", user->pw_name) : snprintf(out, CELL, "user %u", info->uid);
	} else if (info->gid != PAXSHM_NO_ID) {
		const struct group *group = getgrgid(info->gid);

		group ? snprintf(out, CELL, "group %s", group->gr_name) : snprintf(out, CELL, "group %u", info->gid);
	} else {
		return "everybody";
	}
	return out;
}

static const char *use_text(uint32_t used, uint32_t max, char out[CELL])
{
	snprintf(out, CELL, "%u/%u", used, max);
	return out;
}

static void print_row(const struct space_state *space)
{
	const struct paxshm_status *st = &space->status;
	char admits[CELL], locks[CELL], names[CELL];

	print("%c %-16s %-20s ", space->info.flags & PAXSHM_SPACE_DEFAULT ? '*' : ' ', space->info.name,
	      admits_text(&space->info, admits));
	if (!space->answers) {
		print("%s\n", space_runs(space) ? "yes" : "no");
		return;
	}
	print("%-4s %-6s %-12s %13s %11s %8u\n", "yes", st->quorum ? "yes" : "NO", st->leader_id ? st->leader : "-",
	      use_text(st->locks, st->locks_max, locks), use_text(space->names.names, space->names.names_max, names),
	      st->sessions);
}

static void print_table(const struct space_survey *survey)
{
	print("  %-16s %-20s %-4s %-6s %-12s %13s %11s %8s\n", "SPACE", "ADMITS", "RUNS", "QUORUM", "LEADER", "LOCKS",
	      "NAMES", "SESSIONS");
	for (unsigned i = 0; i < survey->n; i++) {
		print_row(&survey->spaces[i]);
		if (*survey->spaces[i].trouble)
			print("    not settled: %s\n", survey->spaces[i].trouble);
	}
}

static json_t *id_json(uint32_t id)
{
	return id == PAXSHM_NO_ID ? json_null() : json_integer(id);
}

static json_t *text_json(const char *text)
{
	return *text ? json_text(text, strlen(text)) : json_null();
}

static json_t *space_json(const struct space_state *space)
{
	const struct paxshm_status *st = &space->status;
	const struct {
		const char *name;
		uint32_t value;
	} counts[] = {
		{ "locks", st->locks },          { "locks_max", st->locks_max },
		{ "names", space->names.names }, { "names_max", space->names.names_max },
		{ "sessions", st->sessions },    { "agent_pid", st->agent_pid },
	};
	json_t *out =
		json_pack("{s:o, s:b, s:o, s:o, s:b, s:o}", "space", text_json(space->info.name), "default",
			  (space->info.flags & PAXSHM_SPACE_DEFAULT) != 0, "uid", id_json(space->info.uid), "gid",
			  id_json(space->info.gid), "runs", space_runs(space), "trouble", text_json(space->trouble));

	json_object_set_new(out, "quorum", space->answers ? json_boolean(st->quorum) : json_null());
	json_object_set_new(out, "leader", text_json(st->leader_id ? st->leader : ""));
	for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++)
		json_object_set_new(out, counts[i].name, space->answers ? json_integer(counts[i].value) : json_null());
	return out;
}

static int print_json(const struct space_survey *survey)
{
	json_t *spaces = json_array();

	for (unsigned i = 0; i < survey->n; i++)
		json_array_append_new(spaces, space_json(&survey->spaces[i]));
	return json_print(spaces);
}

int command_spaces(int argc, char **argv, struct common *common)
{
	static const struct argp argp = {
		.parser = parse_no_argument,
		.doc = "Lists the spaces that admit you, with the state of those that run on this host. A star marks "
		       "the space that you get without --space and PAXSHM_SPACE. No space is started.",
		.children = common_json_children,
	};
	struct space_survey survey;
	int status = 0;

	command_parse(&argp, argc, argv, common);
	int rc = space_survey_take(&survey, common);

	if (rc < 0) {
		print_error("paxctl: %s\n", open_error_text(rc));
		return EXIT_NO_AGENT;
	}
	if (!survey.n) {
		print_error("paxctl: no such space admits you or runs here; paxctl spaces lists all that do\n");
		status = EXIT_CONFLICT;
	} else if (common->json) {
		status = print_json(&survey);
	} else {
		print_table(&survey);
	}
	space_survey_release(&survey);
	return status;
}
