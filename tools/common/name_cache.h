/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_cache: asks the name service without hanging with it, and keeps its answers. Each lookup has a thread of its
 * own, so a slow one delays no other. Only one thread may use a cache, and a cache is never freed.
 *
 * Used by: the site's agent, which polls for an answer, and paxctl, which waits for a limited time.
 */
#ifndef PAXSHM_TOOLS_COMMON_NAME_CACHE_H
#define PAXSHM_TOOLS_COMMON_NAME_CACHE_H

#include <stdint.h>

#include "tools/common/name_service.h"

struct name_question {
	char user[NAME_SERVICE_BYTES]; /* asks for this user's uid. If it is empty, asks for the name of `id` */
	uint32_t id;
	bool is_group;
	uint32_t caller; /* who asks. All callers share the answer */
};

struct name_answer {
	int result; /* 0; -ENOENT: not known; or another -errno, from the service */
	uint32_t uid;
	char name[NAME_SERVICE_BYTES];
};

/* A lookup is busy while it runs. With `keeps_unread`, it stays busy until its answer is read or has expired. */
struct name_cache {
	unsigned capacity;                     /* of lookups, at least busy_max. The first to expire is replaced */
	unsigned busy_max, busy_of_caller_max; /* a further question must wait */
	bool keeps_unread;
	uint64_t found_ns, failed_ns; /* how long an answer is kept, from the end of its lookup */
	uint64_t late_ns;             /* a lookup that runs for longer is late */
	uint64_t wait_ns;             /* how long all further calls together may wait; they count it down */
	struct name_lookup *lookups;
};

/* Stores the answer, which is valid until it is replaced, and returns 0. -EAGAIN: ask again. -ETIMEDOUT means the same,
 * but the lookup is late, or late ones keep it from starting. `now_ns` is of CLOCK_MONOTONIC. */
int name_cache_ask(struct name_cache *c, const struct name_question *q, uint64_t now_ns,
		   const struct name_answer **ret);

#endif
