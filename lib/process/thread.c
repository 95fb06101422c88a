/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/process/thread.h"

#include <link.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#define USABLE_BYTES ((size_t)2 << 20)

static int add_tls(struct dl_phdr_info *object, size_t, void *bytes)
{
	for (const ElfW(Phdr) *p = object->dlpi_phdr; p < object->dlpi_phdr + object->dlpi_phnum; p++)
		*(size_t *)bytes += p->p_type == PT_TLS ? p->p_memsz + p->p_align : 0;
	return 0;
}

/* glibc takes a thread's static thread-local storage from its stack: that of all libraries, including preloaded ones,
 * and a reserve for later ones, which jobs raise to megabytes. glibc has no public function that returns that size.
 *
 * Only the first call computes it. A later one may come from a forked child, which would wait forever for the loader's
 * lock if a thread of its parent held that. */
size_t thread_stack_bytes(void)
{
	static _Atomic size_t known;
	const char *at = getenv("GLIBC_TUNABLES");
	size_t bytes = USABLE_BYTES;

	if (known)
		return known;
	while (at && (at = strstr(at, "optional_static_tls="))) /* the last one counts */
		bytes = USABLE_BYTES + strtoul(at = strchr(at, '=') + 1, NULL, 0);
	dl_iterate_phdr(add_tls, &bytes);
	known = bytes;
	return bytes;
}

int thread_start(void *(*run)(void *context), void *context)
{
	pthread_attr_t detached;
	sigset_t all, before;
	pthread_t thread;
	int rc;

	pthread_attr_init(&detached);
	pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
	pthread_attr_setstacksize(&detached, thread_stack_bytes());
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	rc = pthread_create(&thread, &detached, run, context);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	pthread_attr_destroy(&detached);
	return -rc;
}
