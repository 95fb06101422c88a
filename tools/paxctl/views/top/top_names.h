/* SPDX-License-Identifier: Apache-2.0 */
/*
 * top_names: the names held on this host. Those that need attention come first: programs that cannot be started, then
 * programs that are not ready.
 *
 * Used by: top.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_TOP_NAMES_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_TOP_NAMES_H

#include <jansson.h>
#include <stddef.h>
#include <stdio.h>

#include "lib/paxshm.h"

struct top_names {
	struct top_name {
		struct paxshm_name_info info;
		char space[PAXSHM_NAME_BYTES];
	} *at; /* the caller's, with room for `max` */
	size_t n, max;
};

/* Adds the names that `host` holds in the session's space. Returns 0, also if the agent has no names, or -errno. */
int top_names_add(paxshm_session *s, uint32_t host, struct top_names *names);

/* How many lines it takes to print them. */
size_t top_names_lines(const struct top_names *names);
void top_names_print(FILE *out, const struct top_names *names, bool with_spaces, int columns);
json_t *top_names_json(const struct top_names *names);

#endif
