/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/each/each_options.h"

#include <errno.h>

#include "lib/base/base.h"
#include "tools/common/usage.h"
#include "tools/paxctl/each/shell_line.h"

enum { OPTION_MAX_FAILURES = 256 };

static const struct argp_option option_list[] = {
	{ .doc = "The list and its workers:", .group = 1 },
	{ "null", '0', NULL, 0, "NUL bytes end the items, as from find -print0", 0 },
	{ "max-procs", 'P', "N", 0, "run N pieces at once in this worker (default 1)", 0 },
	{ "leave", 'n', NULL, 0, "exit with 0 when no piece is left to begin; one worker of each run stays", 0 },
	{ "max-failures", OPTION_MAX_FAILURES, "N", 0, "stop this worker after N failures in a row", 0 },
	{ .doc = "Running the command:", .group = 2 },
	{ "command", 'c', "LINE", 0, "run LINE with $SHELL -c (or /bin/sh -c) instead of CMD", 0 },
	{ "close", 'o', NULL, 0, "do not wait for background processes of CMD", 0 },
	{ .doc = "Connecting to an agent:", .group = 20 },
	{},
};

static void set_line(struct each_options *options, const struct argp_state *state, const char *line)
{
	const char *why = nullptr;
	char *converted = shell_line_convert(line, &why);

	if (!converted)
		usage_error(state, "the text of -c cannot be used: %s", why);
	lock_options_set_line(&options->lock, state, converted);
	options->is_shell_line = true;
}

static bool is_shell(const char *word)
{
	static const char *const shells[] = { "sh", "bash", "dash", "ksh", "zsh" };

	for (size_t i = 0; i < ARRAY_LEN(shells); i++)
		if (strcmp(basename(word), shells[i]) == 0)
			return true;
	return false;
}

/* Returns the text that a shell with these arguments runs because of -c, or NULL. */
static const char *find_shell_text(char *const *words)
{
	bool has_c = false;

	for (; *words && (**words == '-' || **words == '+'); words++) {
		if ((*words)[1] == '-')
			continue;
		has_c |= strchr(*words, 'c') != nullptr;
		if (strpbrk(*words, "oO") && words[1]) /* The name of a setting follows, as in -o pipefail. */
			words++;
	}
	return has_c ? *words : nullptr;
}

/* The shell may follow a program such as srun or timeout. */
static void refuse_fields_in_shell_text(const struct argp_state *state, char *const *argv)
{
	for (; *argv; argv++) {
		const char *text = is_shell(*argv) ? find_shell_text(argv + 1) : nullptr;

		if (text && each_field_find(text))
			usage_error(state,
				    "%s would run a part of an item as code: use the option -c of paxctl each, or pass "
				    "the field as an argument, as in: sh -c 'echo \"$1\"' sh {}",
				    *argv);
	}
}

static void set_command(struct each_options *options, const struct argp_state *state)
{
	char **argv = state->argv + state->next;

	if (options->is_shell_line)
		usage_error(state, "-c takes the whole command as one argument: put it in quotes (unexpected \"%s\")",
			    argv[0]);
	if (state->quoted != state->next)
		usage_error(
			state,
			"\"%s\" is one argument too many: give one LIST and one OUTPUT in quotes, and put -- before "
			"the command",
			argv[0]);
	refuse_fields_in_shell_text(state, argv);
	options->lock.argv = argv;
}

/* An empty variable must not turn the work into a report. */
static void check_end(const struct each_options *options, const struct argp_state *state)
{
	if (!options->output)
		usage_error(state,
			    "give a LIST and an OUTPUT, as in: paxctl each samples.txt 'out/{}.bam' -- ./align {}");
	if (!options->lock.argv && state->quoted == state->argc)
		usage_error(state, "no command follows --. Is a variable empty?");
}

static error_t take_argument(struct each_options *options, const struct argp_state *state, const char *arg)
{
	if (options->output)
		return ARGP_ERR_UNKNOWN; /* the rest, as ARGP_KEY_ARGS */
	if (!options->list) {
		options->list = key_argument(state, arg);
		return 0;
	}
	if (state->quoted == state->next - 1)
		usage_error(state, "no OUTPUT stands before --. Is a variable empty?");
	options->output = key_argument(state, arg);
	return 0;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct each_options *options = state->input;

	switch (key) {
	case ARGP_KEY_INIT:
		state->child_inputs[0] = &options->lock.once;
		state->child_inputs[1] = options->lock.common;
		return 0;
	case '0': options->has_nuls = true; return 0;
	case 'n': options->leaves = true; return 0;
	case 'o': options->lock.closes = true; return 0;
	case 'c': set_line(options, state, arg); return 0;
	case 'P': options->n_slots = lock_options_count(state, "-P", SLOTS_MAX, arg); return 0;
	case OPTION_MAX_FAILURES:
		options->max_failures = lock_options_count(state, "--max-failures", PAXSHM_EACH_MAX, arg);
		return 0;
	case ARGP_KEY_ARG: return take_argument(options, state, arg);
	case ARGP_KEY_ARGS: set_command(options, state); return 0;
	case ARGP_KEY_END: check_end(options, state); return 0;
	default: return ARGP_ERR_UNKNOWN;
	}
}

/* The copy has room for one more word. */
static char **copy_words(int argc, char **argv)
{
	static char **copy;

	copy = (char **)calloc((size_t)argc + 2, sizeof(*copy));
	for (int i = 0; i < argc; i++)
		if (!copy || !(copy[i] = strdup(argv[i])))
			exit(fail("the command line", -ENOMEM));
	return copy;
}

static void append_item_unless_field(char **argv)
{
	for (; *argv; argv++)
		if (each_field_find(*argv))
			return;
	*argv = "{}";
}

void each_options_parse(struct each_options *ret, int argc, char **argv, struct common *common)
{
	const struct argp_child children[] = { { .argp = &once_options_argp }, common_children[0], {} };
	const struct argp argp = {
		.options = option_list,
		.parser = parse,
		.args_doc = "LIST OUTPUT -- CMD [ARGUMENT...]\nLIST OUTPUT -c LINE\nLIST OUTPUT",
		.doc = "Runs CMD once for each line of the file LIST (- is standard input), to create its OUTPUT. Any "
		       "number of jobs may run the same line: they share the work, skip what is done, and redo the "
		       "pieces "
		       "of killed workers. Without CMD, it lists the items that are running, have failed or are "
		       "missing.\v"
		       "Fields in OUTPUT, CMD and --input: {} the item; {.} without its extension; {/} without its "
		       "directory; {/.} without both; {#} its number. If CMD has no field, the item is appended.\n\n"
		       "  paxctl each samples.txt 'out/{}.bam' -- ./align {}\n\n"
		       "Exit status: 0 all pieces are done, or -n; 1 some are not; 64 usage; 65 or 66 the list is "
		       "invalid "
		       "or unreadable; 69 no agent; 71 another error; 126 CMD cannot be run; 127 CMD not found.",
		.children = children,
	};

	*ret = (struct each_options){ .n_slots = 1 };
	lock_options_init(&ret->lock, common);
	ret->lock.is_once = true;
	command_parse(&argp, argc, copy_words(argc, argv), ret);
	if (ret->lock.argv && !ret->is_shell_line)
		append_item_unless_field(ret->lock.argv);
}
