/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl leader [move HOST]: who leads; another shall. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_process.h"

struct leader_options {
	struct common *common;
	bool move;
	const char *host;
};

#define MOVE_MS 5000 /* so long a move may take */
#define LOOK_MS 5

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct leader_options *options = state->input;

	switch (key) {
	case ARGP_KEY_INIT: state->child_inputs[0] = options->common; return 0;
	case ARGP_KEY_ARG:
		if (!options->move && strcmp(arg, "move") == 0)
			options->move = true;
		else if (options->move && !options->host)
			options->host = arg;
		else
			argp_error(state, "unexpected argument \"%s\": use \"move HOST\", or no argument", arg);
		return 0;
	case ARGP_KEY_END:
		if (options->move && !options->host)
			argp_error(state, "move needs the name of a host");
		return 0;
	default: return ARGP_ERR_UNKNOWN;
	}
}

static int status_of(paxshm_session *s, struct paxshm_status *ret)
{
	*ret = (struct paxshm_status)PAXSHM_INIT(*ret);
	return paxshm_status(s, 0, ret);
}

/* 0: it leads. */
static int await_leader(paxshm_session *s, uint32_t host)
{
	uint64_t until = paxshm_deadline_ms(MOVE_MS);
	const struct timespec nap = { .tv_nsec = LOOK_MS * 1000000 };
	struct paxshm_status st;
	int rc;

	while ((rc = status_of(s, &st)) == 0 && st.leader_id != host) {
		if (paxshm_deadline_ms(0) >= until)
			return -ETIMEDOUT;
		nanosleep(&nap, NULL);
	}
	return rc;
}

static int say_refusal(const char *name, int rc)
{
	const char *why = NULL;

	switch (rc) {
	case -EINVAL: why = "that host is not a voter, and only voters can lead"; break;
	case -EPERM: why = "only root and the user that runs paxshmd may choose the leader"; break;
	case -EAGAIN: why = "the current leader was only just elected: try again"; break;
	case -EHOSTUNREACH: why = "that host has no connection to the leader: run paxctl status there"; break;
	case -ETIMEDOUT:
		why = "that host did not become the leader within 5 s: event=leader.stays in the leader's log says why";
		break;
	}
	if (!why)
		return fail(name, rc);
	fprintf(stderr, "paxctl: %s: %s\n", name, why);
	return rc == -EPERM || rc == -EINVAL ? EXIT_USAGE : EXIT_NO_QUORUM;
}

static int move(paxshm_session *s, const char *name)
{
	struct paxshm_host host = PAXSHM_INIT(host);

	if (!find_host(s, name, &host)) {
		fprintf(stderr, "paxctl: %s: no such host; paxctl status lists them\n", name);
		return EXIT_USAGE;
	}
	int rc = paxshm_move_leader(s, host.id);
	if (rc == 0)
		rc = await_leader(s, host.id);
	return rc ? say_refusal(name, rc) : 0;
}

static int show(paxshm_session *s)
{
	struct paxshm_status st;
	int rc = status_of(s, &st);

	if (rc)
		return fail("leader", rc);
	if (!st.leader_id) {
		fprintf(stderr, "paxctl: no leader is known\n");
		return EXIT_NO_QUORUM;
	}
	printf("%s\n", st.leader);
	return 0;
}

int command_leader(int argc, char **argv, struct common *common)
{
	static const struct argp argp = {
		.parser = parse,
		.args_doc = "[move HOST]",
		.doc = "Prints the name of the leading host. With \"move\", makes the voter HOST the leader and "
		       "returns when it leads.",
		.children = common_children,
	};
	struct leader_options options = { .common = common };

	command_parse(&argp, argc, argv, &options);
	paxshm_session *s = open_session(common, 0);
	int status = options.move ? move(s, options.host) : show(s);
	paxshm_close(s);
	return status;
}
