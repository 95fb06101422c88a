/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl top: a live view of the locks that this host uses most or waits for, with their rates per second, and of its
 * names. */
#define _GNU_SOURCE
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/number.h"
#include "lib/base/print.h"
#include "tools/common/usage.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/views/top/screen.h"
#include "tools/paxctl/views/top/top_page.h"

#define SHOWN_PLAIN 20u /* rows that are shown if the output is no terminal */
#define DELAY_LEAST 0.01

struct top_options {
	struct common *common;
	int64_t samples; /* 0: without end */
	double delay_s;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct top_options *options = state->input;

	switch (key) {
	case ARGP_KEY_INIT: state->child_inputs[0] = options->common; return 0;
	case 'n':
		options->samples = number_parse(number_unpadded(arg), 1, INT64_MAX);
		if (options->samples < 0)
			usage_error(state, "\"%s\" is not a number of samples", arg);
		return 0;
	case 'd':
		options->delay_s = parse_seconds(state, arg);
		if (options->delay_s < DELAY_LEAST)
			usage_error(state, "\"%s\" is too short: at least %g seconds", arg, DELAY_LEAST);
		return 0;
	case OPTION_FILE: options->common->is_for_files = true; return 0;
	case 'A': options->common->all_spaces = true; return 0;
	default: return parse_no_argument(key, arg, state);
	}
}

/* `rc`: the result of the last sample. */
static int show_on_screen(const struct sample *sample, int rc)
{
	char *page = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&page, &len);

	if (!out)
		return EXIT_OS;
	if (rc < 0)
		print_to(out, "%s\n", paxshm_strerror(rc));
	else
		top_page_print(out, sample, screen_size().ws_col);
	fclose(out);
	/* The last newline is left out, because it would scroll a full screen by one line. */
	screen_show(page, len && page[len - 1] == '\n' ? len - 1 : len);
	free(page);
	return 0;
}

/* ---- the loop ---- */

static bool passes(int rc) /* whether the error is transient, so that the next sample may succeed */
{
	return rc == -EAGAIN || rc == PAXSHM_NO_QUORUM;
}

static size_t room_for(bool terminal)
{
	unsigned lines = terminal ? screen_size().ws_row : SHOWN_PLAIN + HEADER_LINES;
	unsigned rows = lines > HEADER_LINES ? lines - HEADER_LINES : 1;

	return rows < SHOWN_MAX ? rows : SHOWN_MAX;
}

static void make_room(struct sample *sample, bool terminal)
{
	sample->hottest.max = room_for(terminal);
	sample->names.max = sample->hottest.max / NAMES_SHARE;
	sample->names.n = MIN(sample->names.n, sample->names.max);
}

static int show(const struct top_options *options, const struct sample *sample, bool terminal, int rc)
{
	int status = 0;

	if (terminal)
		return show_on_screen(sample, rc);
	if (options->common->json)
		status = json_print(top_page_json(sample));
	else
		top_page_print(stdout, sample, INT_MAX);
	fflush(stdout); /* a reader of a pipe should get each sample at once */
	return ferror(stdout) ? EXIT_OS : status;
}

/* `s` is NULL with --all-spaces. */
static int take(paxshm_session *s, const struct top_options *options, struct sample *sample)
{
	return s ? sample_take(sample, s) : sample_take_all(sample, options->common);
}

/* Returns an exit status. *ret_event: the event that ended the loop, if one did. */
static int run(paxshm_session *s, const struct top_options *options, struct sample *sample, bool terminal,
	       enum screen_event *ret_event)
{
	uint64_t delay_ns = (uint64_t)(options->delay_s * 1e9), at_ns = paxshm_deadline_ms(0);
	int64_t shown = 0;
	int status = 0, rc = 0;

	make_room(sample, terminal);
	rc = take(s, options, sample); /* the baseline from which the first rates are computed */
	if (terminal && rc == 0)
		status = show(options, sample, terminal, rc);
	while (status == 0 && (rc == 0 || (terminal && passes(rc)))) {
		enum screen_event event = screen_wait(at_ns + delay_ns);

		if (event == SCREEN_QUIT || event == SCREEN_KILLED) {
			*ret_event = event;
			break;
		}
		make_room(sample, terminal);
		if (event == SCREEN_TIME) {
			at_ns = paxshm_deadline_ms(0);
			rc = take(s, options, sample);
			if (rc < 0 && !(terminal && passes(rc)))
				break;
			shown++;
		} else if (sample->hottest.n > sample->hottest.max) {
			sample->hottest.n = sample->hottest.max;
		}
		status = show(options, sample, terminal, rc);
		if (options->samples && shown == options->samples)
			break;
	}
	if (rc < 0 && !(terminal && passes(rc))) {
		screen_close();
		return s ? fail("top", rc) : all_spaces_fail(rc);
	}
	return status;
}

int command_top(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "samples", 'n', "COUNT", 0, "stop after COUNT samples (default: 1; on a terminal no limit)", 0 },
		{ "delay", 'd', "SEC", 0, "time between samples (default 2); fractions are allowed", 0 },
		{ "file", OPTION_FILE, NULL, 0, "under paxctl job: show the locks of files, not the job's own", 0 },
		ALL_SPACES_OPTION,
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse,
		.doc = "Shows the locks that this host has, shares or waits for, busiest first: how often per second "
		       "each was acquired, handed directly to a waiter, and lost to another host; how many threads and "
		       "hosts wait; and the holder. The names of this host follow. In a pool, the locks of all "
		       "jobs are shown. Press q to quit.",
		.children = common_json_children,
	};
	struct top_options options = { .common = common, .delay_s = 2 };
	enum screen_event event = SCREEN_TIME;
	struct sample sample;

	command_parse(&argp, argc, argv, &options);
	if (sample_init(&sample) < 0) {
		sample_release(&sample);
		return fail("top", -ENOMEM);
	}
	paxshm_session *s = common->all_spaces ? NULL : open_session(common, PAXSHM_LOOK);

	sample.covers_all = !s;
	sample.has_other_spaces = s && has_other_spaces(s);
	bool terminal = screen_open(!common->json);

	if (!terminal && !options.samples)
		options.samples = 1;
	int status = run(s, &options, &sample, terminal, &event);

	screen_close();
	if (s)
		paxshm_close(s);
	if (event == SCREEN_KILLED)
		screen_die();
	if (status == 0 && sample.covers_all)
		status = all_spaces_report(&sample.all, "top");
	else if (status == 0 && sample.status.size && !sample.status.quorum)
		status = EXIT_NO_QUORUM;
	sample_release(&sample);
	return status;
}
