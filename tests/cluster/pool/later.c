/* SPDX-License-Identifier: Apache-2.0 */
/* later: a preloaded library that puts CLOCK_BOOTTIME an hour ahead once the file $LATER exists. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

static time_t seconds_ahead(void)
{
	const char *file = getenv("LATER");
	int error = errno;
	time_t ahead = file && !access(file, F_OK) ? 3600 : 0;

	errno = error;
	return ahead;
}

/* The fence sets its timer to a time of that clock. */
int timerfd_settime(int fd, int flags, const struct itimerspec *value, struct itimerspec *ret_old)
{
	struct itimerspec real = *value;
	char name[16];

	if (prctl(PR_GET_NAME, name) == 0 && strcmp(name, "lock-fence") == 0)
		real.it_value.tv_sec -= seconds_ahead();
	return (int)syscall(SYS_timerfd_settime, fd, flags, &real, ret_old);
}

int clock_gettime(clockid_t clock, struct timespec *ret)
{
	int rc = (int)syscall(SYS_clock_gettime, clock, ret);

	if (!rc && clock == CLOCK_BOOTTIME)
		ret->tv_sec += seconds_ahead();
	return rc;
}
