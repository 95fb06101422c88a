/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/cluster/rigs/stopwatch.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/paxshm.h"

#define FOLDER "/scratch/projects/climate/ensemble-0041/member-017/output/"

#define TIMEOUT_MS 30000
#define ROUNDS 10 /* stopwatch_lap_us() waits for this many more acquires */

static int take_turn(paxshm_session *s, const char *key)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	paxshm_lock_handle *handle;
	int rc = paxshm_lock_ref(s, key, strlen(key), &handle);

	if (rc)
		return rc;
	rc = paxshm_lock_acquire(handle, NULL, &grant);
	if (!rc)
		rc = paxshm_lock_release(handle);
	paxshm_lock_unref(handle);
	return rc;
}

static _Noreturn void run(struct stopwatch *w, const char *socket)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *s;
	char key[PAXSHM_KEY_MAX + 1];

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	options.socket = socket;
	if (paxshm_open(&s, &options))
		_exit(1);
	for (unsigned long long round = 1;; round++) {
		snprintf(key, sizeof(key), FOLDER "stopwatch/%d/%llu", (int)getpid(), round);
		uint64_t before = paxshm_deadline_ms(0);

		if (take_turn(s, key))
			_exit(1);
		uint64_t took = paxshm_deadline_ms(0) - before;

		if (took > __atomic_load_n(&w->slowest_ns, __ATOMIC_RELAXED))
			__atomic_store_n(&w->slowest_ns, took, __ATOMIC_RELAXED);
		__atomic_store_n(&w->rounds, round, __ATOMIC_RELEASE);
	}
}

struct stopwatch *stopwatch_start(const char *socket)
{
	struct stopwatch *w = mmap(NULL, sizeof(*w), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pid_t pid;

	if (w == MAP_FAILED)
		return NULL;
	pid = fork();
	if (pid == 0)
		run(w, socket);
	if (pid < 0) {
		munmap(w, sizeof(*w));
		return NULL;
	}
	w->pid = pid;
	return w;
}

int stopwatch_lap_us(struct stopwatch *w)
{
	uint64_t rounds = __atomic_load_n(&w->rounds, __ATOMIC_ACQUIRE), until = paxshm_deadline_ms(TIMEOUT_MS);

	while (__atomic_load_n(&w->rounds, __ATOMIC_ACQUIRE) <= rounds + ROUNDS) {
		if (paxshm_deadline_ms(0) > until)
			return -1;
		usleep(2000);
	}
	return (int)(__atomic_exchange_n(&w->slowest_ns, 0, __ATOMIC_RELAXED) / 1000);
}

void stopwatch_stop(struct stopwatch *w)
{
	kill(w->pid, SIGKILL);
	waitpid(w->pid, NULL, 0);
	munmap(w, sizeof(*w));
}
