/* SPDX-License-Identifier: Apache-2.0 */
/* clock: the kernel's clocks and times in nanoseconds. */
#ifndef PAXSHM_LIB_BASE_CLOCK_H
#define PAXSHM_LIB_BASE_CLOCK_H

#include <time.h>

#include "lib/base/base.h"

/* Returns 0 if the clock does not exist, such as the CPU clock of a process that has ended. */
static inline uint64_t clock_ns(clockid_t clock)
{
	struct timespec now;

	return clock_gettime(clock, &now) ? 0 : (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

static inline struct timespec timespec_of(uint64_t ns)
{
	return (struct timespec){ .tv_sec = (time_t)(ns / NS_PER_S), .tv_nsec = (long)(ns % NS_PER_S) };
}

#endif
