/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/starter/inherited.h"

#include <sys/resource.h>
#include <sys/stat.h>

#include "lib/base/base.h"

#define NICE_MAX 19u

static uint64_t soft_limit(int resource)
{
	struct rlimit limit = { 0 };

	getrlimit(resource, &limit);
	return limit.rlim_cur == RLIM_INFINITY ? UINT64_MAX : limit.rlim_cur;
}

static void raise_soft_limit(int resource, uint64_t wanted)
{
	struct rlimit limit;

	if (getrlimit(resource, &limit) < 0 || wanted <= limit.rlim_cur)
		return;
	limit.rlim_cur = (rlim_t)MIN(wanted, limit.rlim_max);
	setrlimit(resource, &limit);
}

struct inherited inherited_read(void)
{
	mode_t mask = umask(ACCESSPERMS);
	int nice = getpriority(PRIO_PROCESS, 0);

	umask(mask);
	return (struct inherited){
		.has_umask = 1,
		.umask = mask,
		.nice = (uint64_t)MAX(nice, 0),
		.stack_bytes = soft_limit(RLIMIT_STACK),
		.open_files = soft_limit(RLIMIT_NOFILE),
	};
}

void inherited_apply(const struct inherited *from)
{
	int nice = (int)MIN(from->nice, NICE_MAX);

	if (from->has_umask)
		umask((mode_t)(from->umask & ACCESSPERMS));
	if (nice && nice > getpriority(PRIO_PROCESS, 0))
		setpriority(PRIO_PROCESS, 0, nice);
	raise_soft_limit(RLIMIT_STACK, from->stack_bytes);
	raise_soft_limit(RLIMIT_NOFILE, from->open_files);
}
