/* SPDX-License-Identifier: Apache-2.0 */
#include "link_closer.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "../../../lib/base.h"
#include "../../../shm/atom.h"
#include "../common/files.h"

#define SEGMENT_BYTES 4096u
#define STACK_BYTES ((size_t)256 * 1024)

static bool make_mutex(pthread_mutex_t *mutex)
{
	pthread_mutexattr_t kind;
	bool made;

	if (pthread_mutexattr_init(&kind))
		return false;
	made = !pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED) && !pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST) &&
	       !pthread_mutex_init(mutex, &kind);
	pthread_mutexattr_destroy(&kind);
	return made;
}

int link_closer_begin(struct link_closer *c)
{
	*c = (struct link_closer){ .alive = SEGMENT_NONE, .sockets_lock = PTHREAD_MUTEX_INITIALIZER };
	for (unsigned host = 0; host < HOSTS_MAX; host++)
		c->socket_of[host] = -1;
	if (segment_create(&c->alive, "paxshm-alive", SEGMENT_BYTES) == 0 && !make_mutex(c->alive.at))
		segment_release(&c->alive);
	return c->alive.fd;
}

static void shut_down_all(struct link_closer *c)
{
	pthread_mutex_lock(&c->sockets_lock);
	for (unsigned host = 0; host < HOSTS_MAX; host++)
		if (c->socket_of[host] >= 0)
			shutdown(c->socket_of[host], SHUT_RDWR);
	pthread_mutex_unlock(&c->sockets_lock);
}

/* Not for ever: before Linux 5.18 the OOM killer may take the list of robust mutexes away before it is read. */
static void *wait_for_death(void *closer)
{
	struct link_closer *c = closer;
	struct timespec until;
	int rc;

	do {
		/* The kernel's own time: with that of a preloaded library, the deadline may have passed, and this loop would spin. */
		syscall(SYS_clock_gettime, CLOCK_REALTIME, &until);
		until.tv_sec++;
		rc = pthread_mutex_timedlock(c->alive.at, &until);
	} while (rc == ETIMEDOUT && !atom_load_relaxed(&c->reaped));
	if (rc == EOWNERDEAD)
		shut_down_all(c);
	if (rc == EOWNERDEAD || rc == 0)
		pthread_mutex_unlock(c->alive.at);
	return NULL;
}

void link_closer_watch(struct link_closer *c)
{
	pthread_attr_t small;

	if (!c->alive.at || c->watches || pthread_attr_init(&small))
		return;
	pthread_attr_setstacksize(&small, STACK_BYTES);
	c->watches = pthread_create(&c->thread, &small, wait_for_death, c) == 0;
	pthread_attr_destroy(&small);
}

void link_closer_set(struct link_closer *c, uint32_t host, int socket)
{
	int before = socket;

	if (host < HOSTS_MAX) {
		pthread_mutex_lock(&c->sockets_lock);
		before = c->socket_of[host];
		c->socket_of[host] = socket;
		pthread_mutex_unlock(&c->sockets_lock);
	}
	fd_close(&before);
}

void link_closer_end(struct link_closer *c)
{
	atom_store_relaxed(&c->reaped, 1u);
	if (c->watches)
		pthread_join(c->thread, NULL);
	c->watches = false;
	shut_down_all(c); /* those that the keeper heard of only now */
	for (unsigned host = 0; host < HOSTS_MAX; host++)
		fd_close(&c->socket_of[host]);
	segment_release(&c->alive);
}
