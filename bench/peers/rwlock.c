/* SPDX-License-Identifier: Apache-2.0 */
/* rwlock: a process-shared pthread rwlock as a peer. It is the baseline for a lock that is already on the host. */
#include <pthread.h>
#include <string.h>
#include <sys/mman.h>

#include "bench/peers/peer.h"

static pthread_rwlock_t *rwlock;

static void start(const struct bench *b, struct peer_status *status)
{
	pthread_rwlockattr_t attributes;

	(void)b;
	rwlock = mmap(NULL, sizeof(*rwlock), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pthread_rwlockattr_init(&attributes);
	pthread_rwlockattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
	if (rwlock == MAP_FAILED || pthread_rwlock_init(rwlock, &attributes))
		peer_unavailable(status, PEER_FAILED, "cannot create a process-shared rwlock");
	pthread_rwlockattr_destroy(&attributes);
}

static bool checked(struct worker *w, int error)
{
	if (error)
		worker_fail(w, "rwlock: %s", strerror(error));
	return !error;
}

static int take(bool shared)
{
	return shared ? pthread_rwlock_rdlock(rwlock) : pthread_rwlock_wrlock(rwlock);
}

static bool acquire(struct worker *w, const struct lock *lock)
{
	return checked(w, take(lock->shared));
}

static bool release(struct worker *w, const struct lock *lock)
{
	(void)lock;
	return checked(w, pthread_rwlock_unlock(rwlock));
}

static bool repeat(struct worker *w, const struct lock *lock)
{
	bool shared = lock->shared;
	int error = 0;

	for (unsigned i = 0; i < PROGRAM_REPEATS && !error; i++) {
		error = take(shared);
		if (!error)
			error = pthread_rwlock_unlock(rwlock);
	}
	return checked(w, error);
}

const struct peer peer_rwlock = { .id = "rwlock",
				  .name = "pthread rwlock",
				  .after_death = "held for ever",
				  .baseline = true,
				  .start = start,
				  .calls = { acquire, release, repeat } };
