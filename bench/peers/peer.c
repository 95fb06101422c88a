/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/peers/peer.h"

#include <dlfcn.h>
#include <stdarg.h>
#include <string.h>

bool peer_unavailable(struct peer_status *status, enum peer_state state, const char *format, ...)
{
	va_list args;

	status->state = state;
	va_start(args, format);
	vsnprintf(status->why, sizeof(status->why), format, args);
	va_end(args);
	return false;
}

void peer_add_server(struct peer_status *status, pid_t pid, int core)
{
	ASSERT(status->servers < PEER_SERVERS);
	if (!core && !status->leader)
		status->leader = pid;
	status->pid[status->servers] = pid;
	status->core[status->servers++] = core;
}

bool peer_open(const struct peer *peer, struct worker *w, struct program *p)
{
	p->calls = &peer->calls;
	program_init(p, w);
	return !peer->open || peer->open(w, p);
}

void peer_report_absence(struct bench *b, const char *bench, const struct peer *peer, const struct peer_status *status)
{
	if (status->state == PEER_MISSING)
		bench_skipped(bench, peer->name, status->why);
	else if (status->state == PEER_FAILED)
		report_failure(&b->report, bench, peer->name, "us", status->why);
}

bool peer_load(const char *soname, const char *package, const struct peer_symbol *symbols, size_t n,
	       struct peer_status *status)
{
	void *library = dlopen(soname, RTLD_NOW);

	for (size_t i = 0; i < n; i++) {
		void *function = library ? dlsym(library, symbols[i].name) : NULL;

		if (!function)
			return peer_unavailable(status, PEER_MISSING, "%s cannot be loaded (Debian: %s)", soname,
						package);
		memcpy(symbols[i].pointer, (const void *)&function, sizeof(function));
	}
	return true;
}
