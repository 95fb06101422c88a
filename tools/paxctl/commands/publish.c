/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl publish [ADDRESS]: a program that was started under a name says that it is ready, and where. */
#include <stdlib.h>
#include <string.h>

#include "lib/base/print.h"
#include "tools/common/usage.h"
#include "tools/paxctl/common/capacity.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_name.h"

struct publish_options {
	struct common *common;
	const char *address;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct publish_options *options = state->input;

	switch (key) {
	case ARGP_KEY_INIT: state->child_inputs[0] = options->common; return 0;
	case ARGP_KEY_ARG:
		if (options->address)
			usage_error(state,
				    "give the address only, in quotes if it contains spaces: the name is the one "
				    "that the program was started under");
		check_address(state, arg);
		options->address = arg;
		return 0;
	default: return ARGP_ERR_UNKNOWN;
	}
}

static int print_json(const char *key, const char *address)
{
	json_t *answer = json_object();

	json_add_key(answer, key, strlen(key));
	json_object_set_new(answer, "address", address ? json_text(address, strlen(address)) : json_null());
	return json_print(answer);
}

int command_publish(int argc, char **argv, struct common *common)
{
	static const struct argp argp = {
		.parser = parse,
		.args_doc = "[ADDRESS]",
		.doc = "Marks the name as ready and publishes ADDRESS, any text that the program's clients understand. "
		       "Call it from a program that paxctl run or ensure has started, or from a child.",
		.children = common_json_children,
	};
	struct publish_options options = { .common = common };
	char text[ESCAPED_MAX];
	uint64_t number;

	command_parse(&argp, argc, argv, &options);
	const char *key = getenv("PAXSHM_NAME"), *token = getenv("PAXSHM_NAME_TOKEN");
	size_t len = key ? strlen(key) : 0;

	if (len < 1 || len > PAXSHM_KEY_MAX || !token) {
		print_error("paxctl: publish: PAXSHM_NAME and PAXSHM_NAME_TOKEN are not set: only a program that "
			    "paxctl run or ensure has started can publish an address. For another running program, "
			    "use paxctl register NAME ADDRESS\n");
		return EXIT_USAGE;
	}
	if (!read_token(token, &number) || !number) {
		print_error("paxctl: publish: PAXSHM_NAME_TOKEN is not a token, which is a number: pass the "
			    "variable on as paxctl run or ensure has set it\n");
		return EXIT_USAGE;
	}
	escape_key(key, len, text);
	paxshm_session *s = open_session(common, 0);
	int rc = options.address ? paxshm_publish(s, options.address) : paxshm_ready(s);
	int status = rc < 0 ? fail_for_name_room(s, text, rc) : 0;

	paxshm_close(s);
	return status == 0 && common->json ? print_json(key, options.address) : status;
}
