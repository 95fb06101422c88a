/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl send ADDRESS TEXT: puts a message into the mailbox of another process. */
#include <errno.h>
#include <jansson.h>

#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/message.h"
#include "tools/paxctl/common/paxctl.h"

/* `delivered` is null if it is unknown whether the message arrived. */
static int print_json(int rc)
{
	json_t *answer = json_object();

	json_object_set_new(answer, "delivered",
			    rc == -EPIPE || rc == -ETIMEDOUT ? json_null() : json_boolean(rc == 0));
	return json_print(answer);
}

int command_send(int argc, char **argv, struct common *common)
{
	static const struct argp argp = {
		.parser = parse_message,
		.args_doc = "ADDRESS TEXT",
		.doc = "Sends TEXT to the program at ADDRESS: a name, lock:KEY or pid:HOST/PID. If TEXT is -, it is "
		       "read from standard input. Exits 1 if there is no receiver, or its mailbox or link is full; "
		       "the message was then not delivered.",
		.children = common_json_children,
	};
	struct message_options options = { .common = *common };

	command_parse(&argp, argc, argv, &options);
	options.common.without_pool = &(const int){ EXIT_CONFLICT };
	paxshm_session *absent = open_if_absent(&options.common, false, 0);
	paxshm_session *s = absent ? absent : open_session(&options.common, 0);
	int rc = absent ? -ESRCH : paxshm_send(s, options.address, options.text, options.len);
	int status = options.common.json ? print_json(rc) : 0;

	if (rc)
		status = fail_for_message(s, options.address, rc);
	paxshm_close(s);
	return status;
}
