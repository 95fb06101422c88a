/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl recv: prints the next message, or serves all of them with a command. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "tools/paxctl/common/message.h"
#include "tools/paxctl/common/paxctl.h"

struct recv_options {
	struct common common; /* first: parse_no_argument() is given this structure */
	char **command;       /* NULL: none */
	bool waits;
	double seconds;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct recv_options *options = state->input;

	switch (key) {
	case 'w':
		options->waits = true;
		options->seconds = parse_seconds(state, arg);
		return 0;
	case ARGP_KEY_ARG:
		options->command = state->argv + state->next - 1;
		state->next = state->argc;
		return 0;
	default: return parse_no_argument(key, arg, state);
	}
}

static uint64_t deadline(const struct recv_options *options)
{
	return options->waits ? paxshm_deadline_ms((uint64_t)(options->seconds * 1000 + 0.999)) : 0;
}

static volatile sig_atomic_t is_terminated;
static paxshm_session *volatile receiving; /* NULL while a message is served, whose reply must not be cancelled */

/* The alarm repeats the cancellation, which has no effect just before paxshm_recv() begins to wait. */
static void note_termination(int)
{
	is_terminated = true;
	if (!receiving)
		return;
	paxshm_cancel(receiving); /* NOLINT(bugprone-signal-handler): paxshm.h promises that it is safe */
	signal(SIGALRM, note_termination);
	alarm(1);
}

static int receive(paxshm_session *s, struct paxshm_message *ret, uint64_t deadline_ns)
{
	receiving = s;
	int rc = is_terminated ? -ECANCELED : paxshm_recv(s, ret, deadline_ns);

	receiving = NULL;
	return rc;
}

/* Runs the command for one message. Its output is the reply. If neither a reply nor an error can be sent, this process
 * exits, so that the sender's call fails and does not hang. */
static int serve(paxshm_session *s, const struct paxshm_message *message, char **command)
{
	static char reply[PAXSHM_MESSAGE_MAX];
	int status, len = run_with_message(command, message, reply, &status);

	if (status == EXIT_NOT_RUN || status == EXIT_NOT_FOUND)
		return status;
	if (!message->call)
		return 0;
	int rc = len < 0 ? paxshm_reply_error(s, message, len) : paxshm_reply(s, message, reply, (size_t)len);

	return rc ? fail("the reply", rc) : 0;
}

int command_recv(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "wait", 'w', "SEC", 0,
		  "wait at most SEC seconds for a message; fractions are allowed (default: no limit)", 0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse,
		.args_doc = "[-- CMD...]",
		.doc = "Prints the next message for this process. With CMD, runs CMD for each message, one after the "
		       "other: CMD reads the message from its standard input, and its output is the reply. So that "
		       "senders can address the receiver, run it under a lock or a name: paxctl lock KEY -- paxctl "
		       "recv -- CMD. Exits 1 if no message came in time.",
		.children = common_json_children,
	};
	struct recv_options options = { .common = *common };
	struct paxshm_message message = PAXSHM_INIT(message);
	int rc, status = 0;

	command_parse(&argp, argc, argv, &options);
	uint64_t deadline_ns = deadline(&options);

	join_pool_first(&options.common, 0, &deadline_ns);
	paxshm_session *s = open_session_until(&options.common, 0, deadline_ns);

	void (*before)(int) = options.command ? signal(SIGTERM, note_termination) : SIG_DFL;

	if (before == SIG_IGN)
		signal(SIGTERM, SIG_IGN);
	for (; (rc = receive(s, &message, deadline_ns)) == 0; deadline_ns = deadline(&options)) {
		status = options.command ? serve(s, &message, options.command)
					 : print_message(&message, options.common.json);
		if (status || !options.command)
			break;
	}
	paxshm_close(s);
	if (is_terminated && signal(SIGTERM, before) != SIG_ERR)
		raise(SIGTERM);
	return rc == -ETIMEDOUT ? EXIT_CONFLICT : rc ? fail("recv", rc) : status;
}
