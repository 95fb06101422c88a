/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl stop NAME: ends the program behind a name, and all that stand by for it. */
#include <errno.h>
#include <string.h>

#include "lib/base/print.h"
#include "tools/paxctl/common/capacity.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_name.h"

struct stop_options {
	struct common common; /* first: parse_key() is given this structure */
	uint32_t flags;
	uint64_t deadline_ns;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct stop_options *options = state->input;

	switch (key) {
	case 'n': options->flags |= PAXSHM_STOP_NEXT; return 0;
	case 'w': options->deadline_ns = parse_deadline(state, arg); return 0;
	default: return parse_key(key, arg, state);
	}
}

static int fail_to_stop(paxshm_session *s, const char *text, int rc)
{
	if (rc == -ESRCH)
		return fail_for_no_program(s, text);
	if (rc != -ETIMEDOUT)
		return fail_for_name_room(s, text, rc);
	print_error("paxctl: %s: timed out: the program was asked to terminate, but still runs: paxctl why shows its "
		    "state\n",
		    text);
	return EXIT_CONFLICT;
}

int command_stop(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "next", 'n', NULL, 0, "terminate only the running program: the next waiter takes over", 0 },
		{ "wait", 'w', "SEC", 0,
		  "wait at most SEC seconds for the program to end; fractions are allowed (default: no limit)", 0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse,
		.args_doc = "NAME",
		.doc = "Terminates the program that runs under NAME, and all waiters for the name on every host. "
		       "Returns when the program has ended, or its host has lost its lease. Exits 1 if no program "
		       "runs; then nothing is stopped, and a host that is cut off may start the program when it "
		       "returns: see paxctl-names(1).",
		.children = common_json_children,
	};
	struct stop_options options = { .common = *common };
	char text[ESCAPED_MAX];
	int status = 0;

	command_parse(&argp, argc, argv, &options);
	const char *key = options.common.key;

	escape_key(key, strlen(key), text);
	options.common.without_pool = &(const int){ EXIT_CONFLICT };
	join_pool_first(&options.common, PAXSHM_LOOK, &options.deadline_ns);
	paxshm_session *absent = open_if_absent(&options.common, true, options.deadline_ns);
	paxshm_session *s = absent ? absent : open_session_until(&options.common, 0, options.deadline_ns);
	int rc = absent ? -ESRCH : paxshm_stop(s, key, strlen(key), options.flags, options.deadline_ns);
	if (options.common.json && (rc == 0 || rc == -ESRCH || rc == -ETIMEDOUT))
		status = name_answer(key, "stopped", rc == 0);
	if (rc && !status)
		status = fail_to_stop(s, text, rc);
	paxshm_close(s);
	return status;
}
