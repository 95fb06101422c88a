/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_options: parses the command line of paxctl each.
 *
 * Used by: paxctl each.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_EACH_EACH_OPTIONS_H
#define PAXSHM_TOOLS_PAXCTL_EACH_EACH_OPTIONS_H

#include "tools/paxctl/supervise/lock_options.h"

#define SLOTS_MAX 1024u

/* The strings are copies, because a guard erases those of the command line. */
struct each_options {
	struct lock_options lock; /* Its `argv` is the command with its fields, or NULL for a report. */
	const char *list, *output;
	bool has_nuls;      /* -0 */
	bool leaves;        /* -n */
	bool is_shell_line; /* -c */
	unsigned n_slots;   /* -P */
	uint32_t max_failures;
};

/* Fills *ret. Exits after --help, and with status 64 after a usage error. */
void each_options_parse(struct each_options *ret, int argc, char **argv, struct common *common);

#endif
