/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/program_guards.h"

#include "lib/process/process_role.h"
#include "tools/paxshmd/io/reactor_internal.h"

#define GUARDS_MAX 8u  /* nested locks */
#define DEPTH_MAX 256u /* ancestors */
#define TRIES 3u

static struct guards {
	uint64_t opened; /* of the session that they were read for; 0: none */
	uint32_t len, pids[GUARDS_MAX];
} known[SESSIONS_MAX + 1];

/* Finds the guards of all enclosing locks, and that of the innermost name. Returns false if an ancestor has just
 * ended. */
static bool read_guards(pid_t pid, struct guards *ret)
{
	struct process_stat st;
	bool has_name = false;

	ret->len = 0;
	for (unsigned depth = 0; pid > 1 && depth < DEPTH_MAX && ret->len < GUARDS_MAX; depth++, pid = st.parent) {
		if (!process_stat(pid, &st))
			return false;
		if (process_guards_lock(&st) || (process_guards_name(&st) && !has_name))
			ret->pids[ret->len++] = (uint32_t)pid;
		has_name |= process_guards_name(&st);
		if (process_is_independent(&st))
			break;
	}
	return true;
}

bool program_guards_runs_under(void *reactor, uint32_t slot, uint64_t opened, uint32_t holder)
{
	const struct reactor *r = reactor;
	struct guards *g = &known[slot];

	for (unsigned i = 0; g->opened != opened && i < TRIES; i++)
		if (read_guards((pid_t)r->sessions[slot].pid, g))
			break;
	g->opened = opened;
	for (uint32_t i = 0; i < g->len; i++)
		if (g->pids[i] == r->sessions[holder].pid)
			return true;
	return false;
}
