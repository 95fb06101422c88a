/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/io/peers/resolver.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/process/thread.h"

#define PAUSE_MS 30000    /* between two passes, unless resolver_hurry() was called */
#define PAUSE_MIN_S 2     /* the shortest pause, even after that call */
#define PAUSE_UNKNOWN_S 1 /* while a name has not been found yet */

struct resolver {
	const struct config *config;
	int results[2], wakeups[2]; /* pipes: from the thread, to it */
	unsigned n;
	struct resolved known[CONFIG_HOSTS]; /* used by the thread alone */
};

static_assert(sizeof(struct resolved) <= 512, "written to a pipe as a whole or not at all");

static void look_up(struct resolver *r, struct resolved *known)
{
	struct resolved now = { .host = known->host };

	if (config_resolve(r->config->hosts[known->host].address_text, false, now.addresses) ||
	    addresses_same(now.addresses, known->addresses))
		return;
	if (write(r->results[1], &now, sizeof(now)) == sizeof(now))
		*known = now;
}

static bool all_are_known(const struct resolver *r)
{
	for (unsigned i = 0; i < r->n; i++)
		if (!addresses_count(r->known[i].addresses))
			return false;
	return true;
}

static void *run(void *context)
{
	struct resolver *r = context;
	struct pollfd wakeup = { .fd = r->wakeups[0], .events = POLLIN };
	char bytes[64];

	for (;;) {
		if (all_are_known(r)) {
			poll(&wakeup, 1, PAUSE_MS);
			nanosleep(&(struct timespec){ .tv_sec = PAUSE_MIN_S }, NULL);
		} else {
			nanosleep(&(struct timespec){ .tv_sec = PAUSE_UNKNOWN_S }, NULL);
		}
		/* The wake-ups are discarded, because this pass serves all earlier calls of resolver_hurry(). */
		while (read(r->wakeups[0], bytes, sizeof(bytes)) > 0)
			;
		for (unsigned i = 0; i < r->n; i++)
			look_up(r, &r->known[i]);
	}
	return NULL;
}

static void add_names(struct resolver *r)
{
	const struct config *c = r->config;
	union address ignored[ADDRESSES_MAX];

	for (uint32_t i = 0; i < c->n_hosts; i++) {
		const struct config_host *h = &c->hosts[i];

		if ((h->role != HOST_VOTER && i != c->self) || !config_resolve(h->address_text, true, ignored))
			continue;
		r->known[r->n].host = i;
		memcpy(r->known[r->n++].addresses, h->addresses, sizeof(h->addresses));
	}
}

int resolver_start(struct resolver **ret, const struct config *config)
{
	struct resolver *r = calloc(1, sizeof(*r));
	int rc = 0;

	*ret = NULL;
	if (!r)
		return -ENOMEM;
	r->config = config;
	add_names(r);
	if (r->n && (pipe2(r->results, O_CLOEXEC | O_NONBLOCK) || pipe2(r->wakeups, O_CLOEXEC | O_NONBLOCK)))
		rc = -errno;
	if (r->n && !rc)
		rc = thread_start(run, r);
	if (!r->n || rc) {
		free(r); /* its pipes stay open until the process ends */
		return rc;
	}
	*ret = r;
	return 0;
}

int resolver_fd(const struct resolver *r)
{
	return r->results[0];
}

bool resolver_next(struct resolver *r, struct resolved *ret)
{
	return read(r->results[0], ret, sizeof(*ret)) == sizeof(*ret);
}

void resolver_hurry(struct resolver *r)
{
	if (r)
		(void)!write(r->wakeups[1], "", 1);
}
