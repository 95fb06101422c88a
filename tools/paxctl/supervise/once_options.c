/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/once_options.h"

#include <stdlib.h>
#include <string.h>

#include "tools/common/usage.h"
#include "tools/paxctl/common/paxctl.h"

enum { OPTION_INPUT = 384, OPTION_STAMP, OPTION_RESUME, OPTION_CLEAN };

#define GROUP_OUTPUT 4 /* This section of --help follows those of lock_options.c. */

static const struct argp_option option_list[] = {
	{ .doc = "The output and its inputs:", .group = GROUP_OUTPUT },
	{ "input", OPTION_INPUT, "FILE", 0, "repeat the work if this file or directory has changed; may be repeated",
	  0 },
	{ "stamp", OPTION_STAMP, "TEXT", 0, "repeat the work if it was done with another TEXT", 0 },
	{ "resume", OPTION_RESUME, NULL, 0, "leave unfinished output in place, because CMD continues from it", 0 },
	{ "clean", OPTION_CLEAN, NULL, 0, "fail if CMD does not create the output", 0 },
	{ 0 },
};

static void add_input(struct paxshm_inputs *inputs, const struct argp_state *state, const char *path)
{
	static const char **paths;

	if (!*path)
		usage_error(state, "the path of --input is empty. Is a variable empty?");
	if (!paths && !(paths = calloc((size_t)state->argc, sizeof(*paths))))
		exit(fail("--input", -ENOMEM));
	paths[inputs->n_paths++] = path;
	inputs->paths = paths;
}

static void set_stamp(struct paxshm_inputs *inputs, const struct argp_state *state, const char *text)
{
	if (!*text)
		usage_error(state, "the text of --stamp is empty. Is a variable empty?");
	if (inputs->stamp)
		usage_error(state, "--stamp is given twice: put both texts into one");
	inputs->stamp = text;
}

static void set_mode(struct once_options *options, const struct argp_state *state, enum once_mode mode)
{
	if (options->mode != ONCE_AFRESH && options->mode != mode)
		usage_error(state, "--clean and --resume contradict each other");
	options->mode = mode;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct once_options *options = state->input;

	switch (key) {
	case ARGP_KEY_INIT: options->inputs.size = sizeof(options->inputs); return 0;
	case OPTION_INPUT: add_input(&options->inputs, state, arg); return 0;
	case OPTION_STAMP: set_stamp(&options->inputs, state, arg); return 0;
	case OPTION_RESUME: set_mode(options, state, ONCE_RESUME); return 0;
	case OPTION_CLEAN: set_mode(options, state, ONCE_CLEAN); return 0;
	default: return ARGP_ERR_UNKNOWN;
	}
}

const struct argp once_options_argp = { .options = option_list, .parser = parse };

enum once_mode once_options_mode(const struct once_options *options, char *const *argv)
{
	bool accepts = options->mode != ONCE_CLEAN && strcmp(basename(argv[0]), "true") == 0;

	return accepts ? ONCE_ACCEPT : options->mode;
}
