/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "bench/peers/placement.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>

#include "bench/peers/wire.h"

#define HOSTS_CORE 0
#define WIRE_CORE 1

const char *const placement_names[PLACEMENTS] = { "free", "busy", "one-core", "wire" };

static enum placement current;
static struct worker_group spinners;

static bool is_on_one_core(void)
{
	return current == PLACEMENT_ONE_CORE || current == PLACEMENT_WIRE;
}

/* ---- keeping cores awake, or busy ---- */

static void *compute(void *core)
{
	worker_pin(0, (int)(intptr_t)core);
	for (;;)
		__asm__ volatile("");
	return NULL;
}

/* Spins at idle priority to keep a core awake. It yields, as SCHED_IDLE gives way only in its scheduler group. */
static void *spin(void *core)
{
	worker_pin(0, (int)(intptr_t)core);
	sched_setscheduler(0, SCHED_IDLE, &(struct sched_param){ 0 });
	for (;;)
		sched_yield();
	return NULL;
}

/* Gives this process a scheduler group of the least weight (autogroup, sched(7)). Otherwise its spinning threads would
 * get as much processor time as an agent. The kernel allows ten such changes a second. */
static void take_least_weight(void)
{
	int fd = setsid() < 0 ? -1 : open("/proc/self/autogroup", O_WRONLY | O_CLOEXEC);

	if (fd < 0)
		return;
	while (write(fd, "19", 2) < 0 && errno == EAGAIN)
		sleep_ns(20 * NS_PER_MS);
	close(fd);
}

static void start_spinning(struct worker *w, const void *with)
{
	bool is_busy = current == PLACEMENT_BUSY;
	pthread_t thread;

	(void)w, (void)with;
	if (!is_busy)
		take_least_weight();
	for (intptr_t core = 0; core < (is_busy ? worker_cores() : (int)placement_cores()); core++)
		/* NOLINTNEXTLINE(performance-no-int-to-ptr) */
		pthread_create(&thread, NULL, is_busy ? compute : spin, (void *)core);
}

/* ---- placements ---- */

unsigned placement_cores(void)
{
	unsigned cores = (unsigned)worker_cores();

	if (is_on_one_core())
		return 1;
	return pin_workers ? MIN(cores, PEER_HOSTS) : cores;
}

int placement_begin(enum placement placement, uint64_t delay_ns)
{
	static const struct group_plan plan = { .name = "spinners", .n = 1, .begin = start_spinning };

	current = placement;
	worker_cores(); /* record the usable cores before any pinning hides them */
	int rc = group_start(&spinners, &plan);

	if (rc == 0 && placement == PLACEMENT_WIRE)
		rc = wire_start(delay_ns, WIRE_CORE);
	if (rc < 0)
		placement_end();
	return rc;
}

void placement_end(void)
{
	if (current == PLACEMENT_WIRE)
		wire_stop();
	group_kill(&spinners);
	current = PLACEMENT_FREE;
}

void placement_put(pid_t pid, int core)
{
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/task", (int)pid);
	DIR *threads = pin_workers || is_on_one_core() ? opendir(path) : NULL;

	if (!threads)
		return;
	for (const struct dirent *thread; (thread = readdir(threads));)
		if (isdigit((unsigned char)thread->d_name[0]))
			worker_pin((pid_t)strtol(thread->d_name, NULL, 10), is_on_one_core() ? HOSTS_CORE : core);
	closedir(threads);
}

void placement_put_servers(const struct peer_status *status)
{
	for (unsigned i = 0; i < status->servers; i++)
		placement_put(status->pid[i], status->core[i]);
}
