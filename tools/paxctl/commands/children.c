/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl children [--host H]: the programs that run under names on one host. */
#include <string.h>

#include "lib/base/print.h"
#include "tools/common/usage.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_name.h"
#include "tools/paxctl/common/print_process.h"
#include "tools/paxctl/common/which_space.h"

#define OPTION_HOST 256

struct children_options {
	struct common common; /* first: parse_no_argument() is given this structure */
	const char *host;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct children_options *options = state->input;

	if (key == ARGP_KEY_ARG)
		usage_error(state, "takes no argument; for another host: --host=%s", arg);
	if (key != OPTION_HOST)
		return parse_no_argument(key, arg, state);
	options->host = arg;
	return 0;
}

/* Appends the names of `host` to the JSON array `names`, or prints them if that is NULL. */
static int show(paxshm_session *s, uint32_t host, json_t *names)
{
	struct paxshm_name_info name = PAXSHM_INIT(name);
	uint32_t cursor = 0;
	int rc;

	while ((rc = paxshm_next_name(s, &cursor, &name)) > 0) {
		if (name.who.host_id != host)
			continue;
		if (names)
			json_array_append_new(names, name_json(&name));
		else
			name_print(&name);
	}
	return rc;
}

int command_children(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "host", OPTION_HOST, "HOST", 0, "list the programs of HOST, a name or an id (default: this host)",
		  0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse,
		.doc = "Lists the programs that run under names on one host, and those that are about to be restarted "
		       "there.",
		.children = common_json_children,
	};
	struct children_options options = { .common = *common };
	struct paxshm_status status = PAXSHM_INIT(status);
	struct paxshm_host host = PAXSHM_INIT(host);

	command_parse(&argp, argc, argv, &options);
	paxshm_session *s = open_caught_up(&options.common);
	int rc = paxshm_status(s, 0, &status);
	if (rc == 0 && options.host && !find_host(s, options.host, &host)) {
		paxshm_close(s);
		print_error("paxctl: %s: no such host; paxctl status --all lists them\n", options.host);
		return EXIT_USAGE;
	}
	json_t *names = options.common.json ? json_array() : NULL;

	if (!names)
		name_print_head();
	if (rc == 0)
		rc = show(s, options.host ? host.id : status.host_id, names);
	if (rc == 0 && !names)
		note_space(s, "children", "");
	paxshm_close(s);
	if (rc < 0) {
		json_decref(names);
		return fail_for_name("children", rc);
	}
	const char *of = options.host ? host.name : status.host;
	int failed = names ? json_print(json_pack("{s:o, s:o}", "host", json_text(of, strlen(of)), "names", names)) : 0;
	if (failed || status.quorum)
		return failed;
	print_error("paxctl: children: no quorum: this list may be out of date (see paxctl status)\n");
	return EXIT_NO_QUORUM;
}
