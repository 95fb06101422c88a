/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl spaces: the spaces that admit the caller, and the state of those that run on this host. The administrator also
 * gets those that only the configuration knows, and can remove or resize a space (spaces_change.h). */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/print.h"
#include "lib/job/cluster_kind.h"
#include "tools/common/usage.h"
#include "tools/paxctl/common/account_names.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/spaces/space_orders.h"
#include "tools/paxctl/spaces/space_survey.h"
#include "tools/paxctl/spaces/spaces_change.h"

#define CELL 80
#define IS_CLOSED (1u << 31) /* beside the library's flags of a space */

/* ---- the entries of the configuration ---- */

static bool is_listed(const struct space_survey *survey, unsigned n, const char *name)
{
	for (unsigned i = 0; i < n; i++)
		if (strcmp(survey->spaces[i].info.name, name) == 0)
			return true;
	return false;
}

static void add_entry(struct space_survey *survey, const struct space_order_entry *entry)
{
	struct space_state *space = &survey->spaces[survey->n++];

	*space = (struct space_state){
		.info = { .flags = entry->is_closed ? IS_CLOSED : 0, .uid = entry->uid, .gid = entry->gid }
	};
	memcpy(space->info.name, entry->name, sizeof(space->info.name));
}

static int compare_names(const void *left, const void *right)
{
	const struct space_state *a = left, *b = right;

	return strverscmp(a->info.name, b->info.name);
}

/* Appends the configured spaces that the survey lacks. For an ordinary user the agent refuses the order, and nothing is
 * added. */
static void add_entries(struct space_survey *survey, const struct common *common)
{
	static struct space_order_reply reply; /* large */
	struct space_order order = { .kind = ORDER_ENTRIES };
	char by_number[PAXSHM_NAME_BYTES];
	const char *meant = space_by_number(common->space, by_number);
	unsigned surveyed = survey->n, n;
	struct space_state *more;

	while (space_order_give(common, order, &reply, &n) == 0 &&
	       (more = reallocarray(survey->spaces, survey->n + n + 1, sizeof(*more)))) {
		survey->spaces = more;
		for (const struct space_order_entry *entry = reply.entries; entry < reply.entries + n; entry++)
			if ((!meant || !*meant || strcmp(meant, entry->name) == 0) &&
			    !is_listed(survey, surveyed, entry->name))
				add_entry(survey, entry);
		if (reply.next <= order.from)
			break;
		order.from = reply.next;
	}
	qsort(survey->spaces + surveyed, survey->n - surveyed, sizeof(*survey->spaces), compare_names);
}

/* ---- the list ---- */

/* Returns the text for the ADMITS column. A user's name is shown without the uid, which is in the space's name. */
static const char *admits_text(const struct paxshm_space_info *info, char out[CELL])
{
	const char *user = user_name(info->uid), *group = group_name(info->gid);

	if (*user)
		snprintf(out, CELL, "user %s", user);
	else if (info->uid != PAXSHM_NO_ID)
		snprintf(out, CELL, "user %u", info->uid);
	else if (*group)
		snprintf(out, CELL, "group %s (%u)", group, info->gid);
	else if (info->gid != PAXSHM_NO_ID)
		snprintf(out, CELL, "group %u", info->gid);
	else
		return strcmp(info->name, SITE_SPACE) == 0 ? "everybody" : "-";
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
		print("%s\n", space->info.flags & IS_CLOSED ? "closed" : space_runs(space) ? "yes" : "no");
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

	json_object_set_new(out, "user", text_json(user_name(space->info.uid)));
	json_object_set_new(out, "group", text_json(group_name(space->info.gid)));
	json_object_set_new(out, "closed", json_boolean(space->info.flags & IS_CLOSED));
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

static int list(const struct common *common)
{
	struct space_survey survey;
	int status = 0, rc = space_survey_take(&survey, common);

	if (rc < 0) {
		print_error("paxctl: %s\n", open_error_text(rc));
		return EXIT_NO_AGENT;
	}
	if (cluster_kind(survey.cluster) == CLUSTER_OF_SITE)
		add_entries(&survey, common);
	if (!survey.n) {
		print_error("paxctl: no such space admits you or runs here; paxctl spaces lists all that do\n");
		status = EXIT_CONFLICT;
	} else if (common->json) {
		status = print_json(&survey);
	} else {
		print_table(&survey);
	}
	if (account_names_ran_late() && fflush(stdout) == 0)
		print_error("paxctl: spaces: some names are missing, because this host looks up users and groups "
			    "slowly\n");
	space_survey_release(&survey);
	return status;
}

/* ---- the command line ---- */

struct spaces_options {
	struct common *common;
	const char *space; /* NULL: list them */
	bool resizes, force;
	uint32_t locks;
};

static uint32_t parse_locks(const struct argp_state *state, const char *text)
{
	uint64_t locks = 0;

	if (!read_token(text, &locks) || !locks || locks > UINT32_MAX)
		usage_error(state, "%s is not a number of locks: give a whole number such as 65536", text);
	return (uint32_t)locks;
}

static void parse_argument(const struct argp_state *state, struct spaces_options *o, const char *arg)
{
	if (state->arg_num == 0 && strcmp(arg, "resize") == 0)
		o->resizes = true;
	else if (state->arg_num == 0 && strcmp(arg, "remove") != 0)
		usage_error(state, "%s is not known: give remove SPACE, resize SPACE LOCKS, or no argument", arg);
	else if (state->arg_num == 1 && strlen(arg) >= PAXSHM_NAME_BYTES)
		usage_error(state, "the name of a space has at most %d bytes", PAXSHM_NAME_BYTES - 1);
	else if (state->arg_num == 1)
		o->space = arg;
	else if (state->arg_num == 2 && o->resizes)
		o->locks = parse_locks(state, arg);
	else if (state->arg_num)
		usage_error(state, "unexpected argument: %s", arg);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct spaces_options *o = state->input;

	switch (key) {
	case ARGP_KEY_INIT: state->child_inputs[0] = o->common; return 0;
	case 'n': account_names_forgo(); return 0;
	case 'f': o->force = true; return 0;
	case ARGP_KEY_ARG: parse_argument(state, o, arg); return 0;
	case ARGP_KEY_END:
		if (o->resizes && !o->locks)
			usage_error(state, "resize needs a space and its new number of locks");
		if (state->arg_num && !o->space)
			usage_error(state, "remove needs a space");
		if (o->force && !o->space)
			usage_error(state, "--force is for remove and resize");
		return 0;
	default: return ARGP_ERR_UNKNOWN;
	}
}

int command_spaces(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "force", 'f', NULL, 0, "remove or resize the space even if it has programs or values", 0 },
		{ "numeric", 'n', NULL, 0, "do not look up the names of users and groups", 0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse,
		.args_doc = "[remove SPACE | resize SPACE LOCKS]",
		.doc = "Lists the spaces that you can access, with the state of those that run on this host. A star "
		       "marks the space that you get without --space and PAXSHM_SPACE. No space is started.\v"
		       "The administrator can remove a space, which makes room for another, or resize it. Both delete "
		       "its sessions, locks, names and values on all hosts. They first print what would be lost, and "
		       "proceed only if that is nothing, or with --force.",
		.children = common_json_children,
	};
	struct spaces_options options = { .common = common };

	command_parse(&argp, argc, argv, &options);
	return options.space ? spaces_change(common, options.space, options.locks, options.force) : list(common);
}
