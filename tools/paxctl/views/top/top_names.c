/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/top/top_names.h"

#include <errno.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "tools/paxctl/common/account_names.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/print_name.h"
#include "tools/paxctl/common/print_process.h"
#include "tools/paxctl/spaces/all_spaces.h"

#define HEADING_LINES 2u
#define NAME_AT 41 /* the column in which names begin */

/* Whether `a` needs attention more urgently than `b`. */
static bool is_worse(const struct paxshm_name_info *a, const struct paxshm_name_info *b)
{
	static const unsigned rank[] = { 0, [PAXSHM_NAME_STARTING] = 2, [PAXSHM_NAME_READY] = 0,
					 [PAXSHM_NAME_WAITING] = 3, [PAXSHM_NAME_STOPPING] = 1 };
	unsigned rank_a = a->state < ARRAY_LEN(rank) ? rank[a->state] : 0,
		 rank_b = b->state < ARRAY_LEN(rank) ? rank[b->state] : 0;

	return rank_a != rank_b ? rank_a > rank_b : a->failures > b->failures;
}

static void add(struct top_names *names, const char *space, const struct paxshm_name_info *name)
{
	size_t at = names->n;

	while (at && is_worse(name, &names->at[at - 1].info))
		at--;
	if (at == names->max)
		return;
	names->n = MIN(names->n + 1, names->max);
	memmove(&names->at[at + 1], &names->at[at], (names->n - at - 1) * sizeof(*names->at));
	names->at[at].info = *name;
	snprintf(names->at[at].space, sizeof(names->at[at].space), "%s", space);
}

int top_names_add(paxshm_session *s, uint32_t host, struct top_names *names)
{
	struct paxshm_name_info name = PAXSHM_INIT(name);
	uint32_t cursor = 0;
	int rc;

	while ((rc = paxshm_next_name(s, &cursor, &name)) > 0)
		if (name.who.host_id == host)
			add(names, paxshm_space(s), &name);
	return rc;
}

size_t top_names_lines(const struct top_names *names)
{
	return names->n ? names->n + HEADING_LINES : 0;
}

void top_names_print(FILE *out, const struct top_names *names, bool with_spaces, int columns)
{
	char program[PROGRAM_TEXT], text[ESCAPED_MAX];

	if (!names->n)
		return;
	print_to(out, "\n");
	if (with_spaces)
		columns -= print_to(out, "%-*s ", SPACE_COLUMN, "SPACE");
	print_to(out, "%-8s %5s %8s %-15s  NAME\n", "STATE", "HOSTS", "PID", "PROGRAM");
	for (size_t i = 0; i < names->n; i++) {
		const struct paxshm_name_info *name = &names->at[i].info;
		char space[SPACE_TEXT];

		if (with_spaces)
			print_to(out, "%-*s ", SPACE_COLUMN, space_with_user(names->at[i].space, space));
		print_to(out, "%-8s %5u %8s %-15s  %s\n", state_name(name->state), name->waiting, column(name->who.pid),
			 program_text(&name->who, program),
			 escape_key_within(name->key, name->key_len, columns - NAME_AT, text));
	}
}

json_t *top_names_json(const struct top_names *names)
{
	json_t *list = json_array();

	for (size_t i = 0; i < names->n; i++)
		json_array_append_new(list, json_add_space(name_json(&names->at[i].info), names->at[i].space));
	return list;
}
