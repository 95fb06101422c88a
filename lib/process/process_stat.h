/* SPDX-License-Identifier: Apache-2.0 */
/* process_stat: name, state, parent and start time of a process, from /proc/PID/stat (proc(5)). */
#ifndef PAXSHM_LIB_PROCESS_PROCESS_STAT_H
#define PAXSHM_LIB_PROCESS_PROCESS_STAT_H

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/types.h>

struct process_stat {
	char name[16];
	char state; /* R, S, D, T, …; Z: it has ended, and its parent has not waited for it */
	pid_t parent;
	unsigned long long start; /* clock ticks since boot */
};

/* False: there is no such process. */
static inline bool process_stat(pid_t pid, struct process_stat *ret)
{
	char path[64], text[1024];
	size_t n = 0;

	snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
	FILE *file = fopen(path, "re");
	if (file) {
		n = fread(text, 1, sizeof(text) - 1, file);
		fclose(file);
	}
	text[n] = '\0';
	/* The program's name stands in parentheses and may hold anything, parentheses too. */
	const char *name = strchr(text, '('), *name_end = strrchr(text, ')');
	if (!name || !name_end)
		return false;
	snprintf(ret->name, sizeof(ret->name), "%.*s", (int)(name_end - name - 1), name + 1);
	return sscanf(name_end, ") %c %d %*d %*d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %*d %*d %llu",
		      &ret->state, &ret->parent, &ret->start) == 3;
}

#endif
