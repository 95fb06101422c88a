/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl count KEY: prints the next number of a counter. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/print.h"
#include "tools/common/usage.h"
#include "tools/paxctl/common/value_command.h"

enum { OPTION_BY = 256 };

struct count_options {
	struct value_command command;
	int64_t by;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct count_options *options = state->input;
	char *end;

	if (key != OPTION_BY)
		return value_command_parse(&options->command, key, arg, state);
	errno = 0;
	options->by = strtoll(arg, &end, 10);
	if (end == arg || *end || errno)
		usage_error(state, "--by takes a decimal number of 64 bits, not \"%s\"", arg);
	return 0;
}

static int print_number(const struct common *common, int64_t number)
{
	char text[24];

	snprintf(text, sizeof(text), "%" PRId64, number);
	if (!common->json) {
		print("%s\n", text);
		return 0;
	}
	json_t *answer = json_object();

	json_add_key(answer, common->key, strlen(common->key));
	json_object_set_new(answer, "number", json_string(text));
	return json_print(answer);
}

int command_count(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "by", OPTION_BY, "N", 0, "add N instead of 1; N may be negative", 0 },
		VALUE_COMMAND_WAIT_OPTION,
		FILE_OPTION,
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse,
		.args_doc = "KEY",
		.doc = "Prints the value of the counter KEY and adds 1 to it, so no two callers get the same number. "
		       "Create the counter with paxctl value KEY 0.\v"
		       "Exit status: 1 the wait timed out; 64 usage; 65 the value is not a number, or the sum is too "
		       "large; 66 the key has no value; 69 no agent; 70 the number was lost; "
		       "71 another error; 75 no quorum.",
		.children = common_json_children,
	};
	struct count_options options = { .command = { .common = common }, .by = 1 };
	struct value_command *c = &options.command;
	int64_t before = 0;

	command_parse(&argp, argc, argv, &options);
	common->without_pool = &(const int){ EXIT_NO_VALUE };
	int rc = value_command_open(c, false);

	if (rc == 0)
		rc = paxshm_count(c->s, common->key, strlen(common->key), options.by, c->deadline_ns, &before);
	int status = rc < 0 ? value_command_fail(c, rc) : print_number(common, before);

	paxshm_close(c->s);
	return status;
}
