/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl lookup NAME: which program is behind a name, and at which address. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "lib/base/print.h"
#include "lib/job/batch_environment.h"
#include "lib/job/pool_directory.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_name.h"
#include "tools/paxctl/common/print_process.h"
#include "tools/paxctl/common/which_space.h"

#define OPTION_NEWER 256

struct lookup_options {
	struct common common; /* first: parse_key() is given this structure */
	bool address_only;
	struct paxshm_find how;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct lookup_options *options = state->input;

	switch (key) {
	case 'a':
		options->address_only = true;
		options->how.flags |= PAXSHM_FIND_READY;
		return 0;
	case 'w':
		options->how.deadline_ns = parse_deadline(state, arg);
		if (options->how.deadline_ns > paxshm_deadline_ms(0)) /* not so with -w 0 */
			options->how.flags &= ~PAXSHM_FIND_NOWAIT;
		return 0;
	case OPTION_NEWER: options->how.newer = parse_token(state, arg); return 0;
	default: return parse_key(key, arg, state);
	}
}

static int print_found(const struct lookup_options *options, const struct paxshm_name_info *name, const char *text)
{
	bool lacking = options->address_only && !name->address_len;
	int failed = 0;

	if (options->common.json)
		failed = name_print_json(options->common.key, name);
	else if (lacking)
		print_error("paxctl: %s: pid %u on %s has published no address\n", text, name->who.pid, name->who.host);
	else if (options->address_only)
		print_address(name);
	else
		name_print_program(name);
	return failed ? failed : lacking ? EXIT_CONFLICT : 0;
}

static void say_fails(const char *text, const struct paxshm_name_info *name)
{
	char reason[REASON_TEXT];

	print_error("paxctl: %s: does not run: %s", text, reason_text(name->reason, reason));
	if (name->retry_ms)
		print_error("; started again on %s within %.1f s", name->who.host, name->retry_ms / 1000.0);
	print_error("\n");
}

/* Prints that no program runs under the name, and why, if that is known. `rc`: as paxshm_find() returned it. */
static int print_absent(paxshm_session *s, const char *key, const char *text, const struct lookup_options *options,
			int rc)
{
	struct paxshm_name_info name = PAXSHM_INIT(name);
	bool known = name_look(s, key, &name) == 0;
	const char *begin = rc == -ETIMEDOUT ? "timed out: " : "";
	char space[IN_SPACE_TEXT];

	if (options->common.json) {
		int failed = name_print_json(key, known ? &name : NULL);
		return failed ? failed : exit_status(rc);
	}
	if (known && name.state == PAXSHM_NAME_WAITING)
		say_fails(text, &name);
	else if (known && name.who.pid && options->address_only && !options->how.newer)
		print_error("paxctl: %s: %spid %u on %s has not published an address yet\n", text, begin, name.who.pid,
			    name.who.host);
	else if (known && name.who.pid)
		print_error("paxctl: %s: %spid %u on %s is %s, token %" PRIu64 "\n", text, begin, name.who.pid,
			    name.who.host, state_name(name.state), name.who.token);
	else
		print_error("paxctl: %s: %sno program runs under this name%s\n", text, begin, in_space(s, space));
	return exit_status(rc);
}

int command_lookup(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "address", 'a', NULL, 0, "print only the program's address, once it is published", 0 },
		{ "wait", 'w', "SEC", 0,
		  "wait at most SEC seconds for the program; fractions are allowed (default: do not wait)", 0 },
		{ "newer", OPTION_NEWER, "TOKEN", 0,
		  "match only a program started after the one with this token, to wait for a replacement", 0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse,
		.args_doc = "NAME",
		.doc = "Prints which program runs under NAME, and its address. Starts nothing. Exits 1 if there is "
		       "none.",
		.children = common_json_children,
	};
	struct lookup_options options = { .common = *common, .how = PAXSHM_INIT(options.how) };
	struct paxshm_name_info name = PAXSHM_INIT(name);
	char text[ESCAPED_MAX];
	int status;

	options.how.flags = PAXSHM_FIND_NOWAIT;
	command_parse(&argp, argc, argv, &options);
	const char *key = options.common.key;

	escape_key(key, strlen(key), text);
	bool waits = !(options.how.flags & PAXSHM_FIND_NOWAIT);

	/* A client may come before the user's first server, so it creates the default pool to wait there. */
	join_pool_first(&options.common, waits && !batch_variable(POOL_VARIABLE) ? 0 : PAXSHM_LOOK,
			&options.how.deadline_ns);
	options.common.without_pool = &(const int){ EXIT_CONFLICT };
	uint32_t flags = PAXSHM_LOOK | (waits ? 0 : PAXSHM_OPEN_RETURN);
	paxshm_session *s = open_session_until(&options.common, flags, options.how.deadline_ns);
	catch_up_tables(s);
	int rc = paxshm_find(s, key, strlen(key), &options.how, &name);
	if (rc == 0)
		status = print_found(&options, &name, text);
	else if (rc == -ESRCH || rc == -ETIMEDOUT)
		status = print_absent(s, key, text, &options, rc);
	else
		status = fail_for_name(text, rc);
	if (!options.common.json)
		note_silence(s, &name.who);
	paxshm_close(s);
	return status;
}
