/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/program_guards.h"

#include "lib/process/process_stat.h"
#include "tools/paxshmd/io/reactor_internal.h"

#define GUARDS_MAX 8u     /* nested locks */
#define DEPTH_MAX 256u    /* ancestors */
#define ANCESTORS_MAX 32u /* of those, the nearest ones are remembered */
#define TRIES 3u

static struct guards {
	uint64_t opened; /* of the session that they were read for; 0: none */
	uint32_t len, pids[GUARDS_MAX];
	uint32_t n_ancestors, ancestors[ANCESTORS_MAX];
} known[SESSIONS_MAX + 1];

/* Returns the role of the session that this process has opened, or 0. */
static uint32_t role_of(const struct reactor *r, uint32_t pid)
{
	const struct session_roles *roles = r->roles.at;
	uint32_t flags = 0;

	for (uint32_t slot = 1; slot <= r->sessions_high; slot++)
		if (r->sessions[slot].used && r->sessions[slot].pid == pid)
			flags |= session_role_flags(roles, slot);
	return flags;
}

/* Finds the guards of all enclosing locks, and that of the innermost name. The program of `paxctl ensure` is no part of
 * the one that started it. Returns false if an ancestor has just ended. */
static bool read_guards(const struct reactor *r, pid_t pid, struct guards *ret)
{
	uint32_t wanted = SESSION_GUARDS_LOCK | SESSION_GUARDS_NAME;
	struct process_stat st;

	ret->len = ret->n_ancestors = 0;
	for (unsigned depth = 0; pid > 1 && depth < DEPTH_MAX && ret->len < GUARDS_MAX; depth++, pid = st.parent) {
		uint32_t role = role_of(r, (uint32_t)pid);

		if (!process_stat(pid, &st))
			return false;
		if (depth && ret->n_ancestors < ANCESTORS_MAX)
			ret->ancestors[ret->n_ancestors++] = (uint32_t)pid;
		if (role & wanted)
			ret->pids[ret->len++] = (uint32_t)pid;
		wanted &= ~(role & SESSION_GUARDS_NAME);
		if (role & SESSION_IS_ENSURED)
			break;
	}
	return true;
}

static const struct guards *guards_of(const struct reactor *r, uint32_t slot, uint64_t opened)
{
	struct guards *g = &known[slot];

	for (unsigned i = 0; g->opened != opened && i < TRIES; i++)
		if (read_guards(r, (pid_t)r->sessions[slot].pid, g))
			break;
	g->opened = opened;
	return g;
}

bool program_guards_runs_under(void *reactor, uint32_t slot, uint64_t opened, uint32_t holder)
{
	const struct reactor *r = reactor;
	const struct guards *g = guards_of(r, slot, opened);

	for (uint32_t i = 0; i < g->len; i++)
		if (g->pids[i] == r->sessions[holder].pid)
			return true;
	return false;
}

/* The session of `paxctl lock --pid` shows the process that it holds the lock for. */
bool program_guards_descends_from(void *reactor, uint32_t slot, uint64_t opened, uint32_t holder)
{
	const struct reactor *r = reactor;
	const struct guards *g = guards_of(r, slot, opened);

	for (uint32_t i = 0; i < g->n_ancestors; i++)
		if (g->ancestors[i] == r->sessions[holder].pid ||
		    g->ancestors[i] == tables_session(r->tables, holder)->pid)
			return true;
	return false;
}
