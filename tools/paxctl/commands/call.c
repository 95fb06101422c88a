/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl call ADDRESS TEXT: sends a message and prints the reply. */
#include <string.h>

#include "tools/common/usage.h"
#include "tools/paxctl/common/message.h"
#include "tools/paxctl/common/paxctl.h"

struct call_options {
	struct message_options message; /* first: parse_message() is given this structure */
	char **command;                 /* is started if no program has the name; NULL: none */
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct call_options *options = state->input;

	if (key != ARGP_KEY_ARG || !options->message.text)
		return parse_message(key, arg, state);
	if (strncmp(options->message.address, "name:", 5) != 0)
		usage_error(state, "only a name can be started by a command");
	options->command = state->argv + state->next - 1;
	state->next = state->argc;
	return 0;
}

static int call(paxshm_session *s, const struct call_options *options, struct paxshm_message *ret_reply)
{
	const struct message_options *m = &options->message;
	struct paxshm_child child = PAXSHM_INIT(child);
	struct paxshm_name name;

	if (!options->command)
		return paxshm_call(s, m->address, m->text, m->len, m->deadline_ns, ret_reply);
	child.argv = options->command;
	const char *key = m->address + strlen("name:");
	int rc = paxshm_name_init(&name, key, strlen(key), &child);

	return rc ? rc : paxshm_name_call(s, &name, m->text, m->len, m->deadline_ns, ret_reply);
}

int command_call(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "wait", 'w', "SEC", 0,
		  "wait at most SEC seconds for the reply; fractions are allowed (default: no limit)", 0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse,
		.args_doc = "ADDRESS TEXT [-- CMD...]",
		.doc = "Sends TEXT to the program at ADDRESS, as paxctl send does, and prints its reply. If no program "
		       "runs under the name, CMD is started first, as by paxctl ensure. Exits 70 if the program may "
		       "have received the message and did not answer, or if its reply is too long or incomplete.",
		.children = common_json_children,
	};
	struct call_options options = { .message.common = *common };
	struct paxshm_message reply = PAXSHM_INIT(reply);

	command_parse(&argp, argc, argv, &options);
	struct message_options *m = &options.message;

	join_pool_first(&m->common, options.command ? 0 : PAXSHM_LOOK, &m->deadline_ns);
	paxshm_session *absent = options.command ? NULL : open_if_absent(&m->common, true, m->deadline_ns);
	paxshm_session *s = absent ? absent : open_session_until(&m->common, 0, m->deadline_ns);
	int rc = absent ? -ESRCH : call(s, &options, &reply);
	int failed = rc ? fail_for_message(s, m->address, rc) : 0;

	paxshm_close(s);
	return rc ? failed : print_message(&reply, m->common.json);
}
