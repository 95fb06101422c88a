/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The faults of paxbench-broken, which `paxbench nodes` must notice. The linker puts these functions between paxbench
 * and the libraries. The variable BROKEN selects one fault:
 *
 *	keys      each process gets locks of its own
 *	tokens    fencing tokens do not rise
 *	handoff   a holder loses its lock while it looks for waiters
 *	flock     flock() always succeeds, as with the mount option localflock
 *	end       the last order is lost: the director creates the file "ends", and waits for the file "moved"
 *	NODE      the rank on that node is killed in its third acquire
 */
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "bench/nodes/ranks.h"

#define WRAP(name) \
	__typeof__(name) real_##name __asm__("__real_" #name); \
	__typeof__(name) broken_##name __asm__("__wrap_" #name)

WRAP(paxshm_lock_ref);
WRAP(paxshm_lock_acquire);
WRAP(paxshm_waiters);
WRAP(paxshm_reply);
WRAP(flock);

static paxshm_lock_handle *last_acquired;

static bool is_broken(const char *what)
{
	const char *fault = getenv("BROKEN");

	return fault && strcmp(fault, what) == 0;
}

int broken_paxshm_lock_ref(paxshm_session *s, const void *key, size_t len, paxshm_lock_handle **ret)
{
	pid_t own = getpid();

	return is_broken("keys") ? real_paxshm_lock_ref(s, &own, sizeof(own), ret)
				 : real_paxshm_lock_ref(s, key, len, ret);
}

int broken_paxshm_lock_acquire(paxshm_lock_handle *lock, const struct paxshm_acquire *how, struct paxshm_grant *ret)
{
	static unsigned calls;
	struct utsname u;
	int rc = real_paxshm_lock_acquire(lock, how, ret);

	if (++calls == 3 && uname(&u) == 0 && is_broken(u.nodename))
		raise(SIGKILL);
	if (ret && is_broken("tokens"))
		ret->token = 1;
	last_acquired = lock;
	return rc;
}

int broken_paxshm_waiters(paxshm_session *s, const void *key, size_t len, struct paxshm_waiter *ret, size_t max)
{
	if (!is_broken("handoff"))
		return real_paxshm_waiters(s, key, len, ret, max);
	(void)!paxshm_lock_release(last_acquired);
	return 0;
}

int broken_paxshm_reply(paxshm_session *s, const struct paxshm_message *to, const void *bytes, size_t len)
{
	static bool is_director;
	const struct order *order = bytes;

	is_director |= order->kind == ORDER_SURVEY;
	if (!is_broken("end") || !is_director || order->kind != ORDER_END)
		return real_paxshm_reply(s, to, bytes, len);
	close(creat("ends", 0600));
	while (access("moved", F_OK) < 0)
		usleep(20000);
	return 0;
}

int broken_flock(int fd, int operation)
{
	return is_broken("flock") ? 0 : real_flock(fd, operation);
}
