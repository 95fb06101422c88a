/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl leader [move HOST]: prints the leader, or makes HOST the leader. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "lib/base/print.h"
#include "tools/common/usage.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_process.h"
#include "tools/paxctl/spaces/space_survey.h"

struct leader_options {
	struct common *common;
	bool move, all;
	const char *host;
};

#define MOVE_MS 5000 /* the time limit of a move */
#define LOOK_MS 5

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct leader_options *options = state->input;

	switch (key) {
	case ARGP_KEY_INIT: state->child_inputs[0] = options->common; return 0;
	case 'a': options->all = true; return 0;
	case ARGP_KEY_ARG:
		if (!options->move && strcmp(arg, "move") == 0)
			options->move = true;
		else if (options->move && !options->host)
			options->host = arg;
		else
			usage_error(state, "unexpected argument \"%s\": use \"move HOST\", or no argument", arg);
		return 0;
	case ARGP_KEY_END:
		if (options->move && !options->host)
			usage_error(state, "move needs the name of a host");
		else if (options->all && (!options->move || options->common->space))
			usage_error(state, "--all needs \"move HOST\", and takes no --space");
		return 0;
	default: return ARGP_ERR_UNKNOWN;
	}
}

static int status_of(paxshm_session *s, struct paxshm_status *ret)
{
	*ret = (struct paxshm_status)PAXSHM_INIT(*ret);
	return paxshm_status(s, 0, ret);
}

/* Returns 0 once the host leads. */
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
	print_error("paxctl: %s: %s\n", name, why);
	return rc == -EPERM || rc == -EINVAL ? EXIT_USAGE : EXIT_NO_QUORUM;
}

static int move(paxshm_session *s, const char *name)
{
	struct paxshm_host host = PAXSHM_INIT(host);

	if (!find_host(s, name, &host)) {
		print_error("paxctl: %s: no such host; paxctl status --all lists them\n", name);
		return EXIT_USAGE;
	}
	int rc = paxshm_move_leader(s, host.id);
	if (rc == 0)
		rc = await_leader(s, host.id);
	return rc ? say_refusal(name, rc) : 0;
}

static int move_in_space(struct common common, const char *space, const char *host)
{
	paxshm_session *s;

	common.space = space;
	int rc = try_session(&common, 0, 0, &s);

	if (rc < 0) {
		print_error("paxctl: %s\n", open_error_text(rc));
		return EXIT_NO_AGENT;
	}
	int status = move(s, host);

	paxshm_close(s);
	return status;
}

/* A space that fails does not keep the others from moving. Returns the exit status of the last failure. */
static int move_all(const struct common *common, const char *host)
{
	struct space_survey survey;
	int worst = 0, rc = space_survey_list(&survey, common);

	if (rc < 0) {
		print_error("paxctl: %s\n", open_error_text(rc));
		return EXIT_NO_AGENT;
	}
	for (unsigned i = 0; i < survey.n && worst != EXIT_USAGE; i++) {
		const char *space = survey.spaces[i].info.name;
		int status = space_runs(&survey.spaces[i]) ? move_in_space(*common, space, host) : 0;

		if (status && status != EXIT_USAGE)
			print_error("paxctl: the space %s keeps its leader\n", space);
		worst = status ? status : worst;
	}
	space_survey_release(&survey);
	return worst;
}

static int refuse_absent(const paxshm_session *s)
{
	print_error("paxctl: the space \"%s\" does not exist yet, so it has no leader to move (see paxctl spaces)\n",
		    paxshm_space(s));
	return EXIT_CONFLICT;
}

static int show(paxshm_session *s)
{
	struct paxshm_status st;
	int rc = status_of(s, &st);

	if (rc)
		return fail("leader", rc);
	if (!st.leader_id) {
		print_error("paxctl: no leader is known\n");
		return EXIT_NO_QUORUM;
	}
	print("%s\n", st.leader);
	return 0;
}

int command_leader(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "all", 'a', NULL, 0, "move the leader of every space that runs on this host", 0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse,
		.args_doc = "[move HOST]",
		.doc = "Prints the name of the leading host. With \"move\", makes the voter HOST the leader and "
		       "returns when it leads.",
		.children = common_children,
	};
	struct leader_options options = { .common = common };

	command_parse(&argp, argc, argv, &options);
	if (options.all)
		return move_all(common, options.host);
	paxshm_session *absent = options.move ? open_if_absent(common, false, 0) : NULL;
	paxshm_session *s = absent ? absent : open_session(common, options.move ? 0 : PAXSHM_LOOK);
	int status = absent ? refuse_absent(s) : options.move ? move(s, options.host) : show(s);
	paxshm_close(s);
	return status;
}
