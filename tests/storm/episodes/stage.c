/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/storm/episodes/stage.h"

#include <sched.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <unistd.h>

struct stage *stage;

/* A program can act inside a step of its agent only if the two run on different cores. */
static void choose_cores(void)
{
	cpu_set_t allowed;

	ASSERT(sched_getaffinity(0, sizeof(allowed), &allowed) == 0);
	stage->agents_core = stage->actors_core = (unsigned)sched_getcpu();
	do
		stage->actors_core = (stage->actors_core + 1) % CPU_SETSIZE;
	while (!CPU_ISSET(stage->actors_core, &allowed));
	if (stage->actors_core == stage->agents_core)
		puts("not tried: agents and programs on different cores (there is only one)");
}

void stage_init(char **sockets, unsigned hosts)
{
	stage = mmap(NULL, sizeof(*stage), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	ASSERT(stage != MAP_FAILED);
	stage->sockets = sockets;
	stage->hosts = hosts;
	sem_init(&stage->done, true, 0);
	sem_init(&stage->over, true, 0);
	choose_cores();
}

paxshm_session *stage_open(unsigned host)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *session;

	options.socket = stage->sockets[host];
	options.agent_timeout_ms = STAGE_TIMEOUT_MS;
	if (paxshm_open(&session, &options))
		stage_fail("no session with host %u: %s", host + 1, paxshm_open_reason());
	return session;
}

void stage_pin(pid_t thread_or_0, unsigned core)
{
	cpu_set_t set;

	CPU_ZERO(&set);
	CPU_SET(core, &set);
	if (sched_setaffinity(thread_or_0, sizeof(set), &set))
		stage_fail("cannot move thread %d to core %u: %m", thread_or_0, core);
}

void stage_start_actor(unsigned i)
{
	sem_post(&stage->processes[stage->plan.parts[i].process].go[i]);
}

void stage_fail(const char *format, ...)
{
	const struct plan *plan = &stage->plan;
	va_list arguments;

	printf("FAILED: episode %u: ", plan->number);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	printf("\n  key %s\n", plan->key.text);
	for (unsigned i = 0; i < plan->n; i++) {
		printf("  actor %u, ", i);
		part_print(&plan->parts[i]);
		printf(" [%s]\n", stage->step[i]);
	}
	stage->has_failed = true;
	_exit(1);
}
