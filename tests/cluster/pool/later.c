/* SPDX-License-Identifier: Apache-2.0 */
/* later: a preloaded library that puts CLOCK_BOOTTIME an hour ahead once the file $LATER exists. */
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *ret)
{
	int rc = (int)syscall(SYS_clock_gettime, clock, ret), error = errno;
	const char *file = getenv("LATER");

	if (!rc && clock == CLOCK_BOOTTIME && file && !access(file, F_OK))
		ret->tv_sec += 3600;
	errno = error;
	return rc;
}
