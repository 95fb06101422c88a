/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl alive NAME: tells by its exit status whether a program runs under NAME, for a shell's `if` and `while`. */
#include <string.h>

#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/print_name.h"
#include "tools/paxctl/common/paxctl.h"

int command_alive(int argc, char **argv, struct common *common)
{
	static const struct argp argp = {
		.parser = parse_key,
		.args_doc = "NAME",
		.doc = "Exits 0 if a program runs under NAME, 1 if none does. The command starts nothing, and prints "
		       "nothing without --json.",
		.children = common_json_children,
	};
	char text[ESCAPED_MAX];
	int failed = 0;

	command_parse(&argp, argc, argv, common);
	size_t len = strlen(common->key);
	common->without_pool = &(const int){ EXIT_CONFLICT };
	paxshm_session *s = open_caught_up(common);
	int rc = paxshm_alive(s, common->key, len);
	paxshm_close(s);
	if (rc < 0)
		return fail_for_name(escape_key(common->key, len, text), rc);
	if (common->json)
		failed = name_answer(common->key, "alive", rc);
	return failed ? failed : rc ? 0 : EXIT_CONFLICT;
}
