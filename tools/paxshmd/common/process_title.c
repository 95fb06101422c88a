/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/common/process_title.h"

#include <stdio.h>
#include <string.h>

static char *title; /* the memory that the kernel shows as /proc/PID/cmdline */
static size_t title_size;

void process_title_init(int argc, char **argv)
{
	title = argv[0];
	for (int i = 0; i < argc && argv[i] == title + title_size; i++) {
		char *copy = strdup(argv[i]);

		if (!copy)
			return;
		title_size += strlen(copy) + 1;
		argv[i] = copy;
	}
}

void process_title_set_line(const char *line)
{
	if (title_size)
		snprintf(memset(title, 0, title_size), title_size, "%s", line);
}

void process_title_set(const char *role)
{
	if (title_size)
		snprintf(memset(title, 0, title_size), title_size, "paxshmd: %s", role);
}
