/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/watchdog.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "lib/base/base.h"
#include "shm/atom.h"

bool watchdog_check(struct watchdog *w, uint64_t agent_ns, bool excused)
{
	w->still = agent_ns == w->seen_ns && !excused ? w->still + 1 : 0;
	w->seen_ns = agent_ns;
	return w->still >= WATCHDOG_CHECKS;
}

void watchdog_begin(struct watchdog *w, int tables_fd, pid_t agent, uint64_t host_lease_ms, uint64_t now_ns)
{
	uint64_t every_ns = MAX(host_lease_ms / WATCHDOG_LEASE_PART, WATCHDOG_LEAST_MS) * NS_PER_MS;
	void *at = mmap(NULL, sizeof(struct tables), PROT_READ, MAP_SHARED, tables_fd, 0);

	watchdog_end(w);
	if (at == MAP_FAILED)
		return;
	*w = (struct watchdog){ .tables = at, .agent = agent, .every_ns = every_ns, .check_at_ns = now_ns + every_ns };
}

void watchdog_end(struct watchdog *w)
{
	if (w->tables)
		munmap((void *)w->tables, sizeof(struct tables));
	w->tables = NULL;
}

bool watchdog_excused(struct watchdog *w, const char *stat)
{
	const char *name_end = strrchr(stat, ')'); /* the name may contain anything */
	unsigned long long user, system;
	char state;

	/* Fields 3, 14 and 15. */
	if (!name_end ||
	    sscanf(name_end, ") %c %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %llu %llu", &state, &user, &system) != 3)
		return false;
	bool starved = state == 'R' && user + system == w->worked;

	w->worked = user + system;
	return starved || state == 'T' || state == 't';
}

/* Of the main thread, which takes the steps. */
static void read_stat(pid_t pid, char *ret, size_t cap)
{
	char path[48];
	size_t n = 0;

	snprintf(path, sizeof(path), "/proc/%d/task/%d/stat", (int)pid, (int)pid);
	FILE *file = fopen(path, "re");
	if (file) {
		n = fread(ret, 1, cap - 1, file);
		fclose(file);
	}
	ret[n] = '\0';
}

bool watchdog_hangs(struct watchdog *w, uint64_t now_ns)
{
	char stat[512];

	if (!w->tables || now_ns < w->check_at_ns)
		return false;
	w->check_at_ns = now_ns + w->every_ns;
	read_stat(w->agent, stat, sizeof(stat));
	if (!watchdog_check(w, atom_load_relaxed(&w->tables->clock_ns), watchdog_excused(w, stat)))
		return false;
	watchdog_end(w);
	return true;
}

int watchdog_wait_ms(const struct watchdog *w, uint64_t now_ns)
{
	if (!w->tables)
		return -1;
	return now_ns >= w->check_at_ns ? 0 : (int)((w->check_at_ns - now_ns) / NS_PER_MS) + 1;
}
