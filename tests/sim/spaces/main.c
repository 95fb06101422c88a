/* SPDX-License-Identifier: Apache-2.0 */
/* sim-spaces: one seed with its trace, or many until the first fails. */
#include <argp.h>
#include <inttypes.h>
#include <malloc.h>
#include <signal.h>
#include <unistd.h>

#include "tests/sim/spaces/site.h"

#define FULL_CAMPAIGN 100u /* with this many seeds, each coverage counter must be nonzero */

static uint64_t first = 1, seeds = 1000;
static bool traces;

static error_t take_option(int key, char *arg, struct argp_state *state)
{
	char *end;
	uint64_t number;

	if (key != 's' && key != 'n' && key != 'f')
		return ARGP_ERR_UNKNOWN;
	number = strtoull(arg, &end, 10);
	if (end == arg || *end)
		argp_error(state, "\"%s\" is no number", arg);
	traces |= key == 's';
	*(key == 'n' ? &seeds : &first) = number;
	return 0;
}

static void say_seed(int signal)
{
	(void)signal;
	dprintf(STDOUT_FILENO, "seed %" PRIu64 ": the ledger has crashed\n", site.seed);
}

static int show_marks(void)
{
#define MARK_TEXT(name, text) text,
	static const char *const texts[] = { MARKS(MARK_TEXT) };
	int status = 0;

	for (unsigned i = 0; i < MARKS_END; i++) {
		printf("%10" PRIu64 " %s%s\n", marks[i], texts[i], marks[i] ? "" : ": never met");
		status |= !marks[i] && seeds >= FULL_CAMPAIGN;
	}
	return status;
}

int main(int argc, char **argv)
{
	static const struct argp_option options[] = {
		{ "seed", 's', "N", 0, "Play this one seed, and show what happens", 0 },
		{ "seeds", 'n', "COUNT", 0, "Play so many seeds (1000)", 0 },
		{ "from", 'f', "N", 0, "Begin with this seed (1)", 0 },
		{ 0 },
	};

	argp_parse(&(struct argp){ .options = options, .parser = take_option }, argc, argv, 0, NULL, NULL);
	mallopt(M_MMAP_THRESHOLD, 1 << 20); /* use mmap, so that calloc() need not clear megabytes per agent */
	sigaction(SIGABRT, &(struct sigaction){ .sa_handler = say_seed, .sa_flags = SA_RESETHAND }, NULL);
	if (traces)
		seeds = 1;
	for (uint64_t i = 0; i < seeds; i++)
		play(first + i, traces);
	printf("%" PRIu64 " seeds of spaces passed\n", seeds);
	return show_marks();
}
