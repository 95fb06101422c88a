/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/io/sigbus.h"

#include <errno.h>
#include <signal.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lib/base/base.h"

/* The handler runs in the thread that writes this state, and only when that thread touches a guarded area. So it never
 * sees a partial update. */
static struct {
	uintptr_t page;
	struct area {
		uintptr_t at, size;
		volatile sig_atomic_t hit;
	} area[SIGBUS_AREAS];
	volatile sig_atomic_t any;
} handler;

/* The handler is async-signal-safe: it uses only its own state and mmap(). */
static void on_bus(int signal_number, siginfo_t *info, void *)
{
	uintptr_t address = (uintptr_t)info->si_addr, page = address & ~(handler.page - 1);
	struct area *end = handler.area + SIGBUS_AREAS;
	int saved = errno;

	for (struct area *a = handler.area; a < end; a++) {
		if (address - a->at >= a->size)
			continue;
		if (mmap((void *)page, handler.page, PROT_READ | PROT_WRITE, MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS,
			 -1, 0) == MAP_FAILED)
			break;
		a->hit = handler.any = 1;
		errno = saved;
		return;
	}
	/* The fault cannot be repaired here. The access is repeated on return, and the default action then terminates
	 * the process. */
	signal(signal_number, SIG_DFL);
}

int sigbus_begin(void)
{
	struct sigaction action = { .sa_sigaction = on_bus, .sa_flags = SA_SIGINFO };

	handler.page = (uintptr_t)sysconf(_SC_PAGESIZE);
	return sigaction(SIGBUS, &action, NULL) ? -errno : 0;
}

void sigbus_area(unsigned area, void *at, size_t size)
{
	ASSERT(area < SIGBUS_AREAS);
	handler.area[area] = (struct area){ .at = (uintptr_t)at, .size = at ? size : 0 };
}

bool sigbus_hit(unsigned *ret_area)
{
	if (!handler.any)
		return false;
	for (unsigned i = 0; i < SIGBUS_AREAS; i++) {
		if (!handler.area[i].hit)
			continue;
		handler.area[i].hit = 0;
		*ret_area = i;
		return true;
	}
	handler.any = 0;
	return false;
}
