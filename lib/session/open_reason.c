/* SPDX-License-Identifier: Apache-2.0 */
/* open_reason: the text that explains why the last paxshm_open() of this thread failed. */
#include <errno.h>
#include <stdarg.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/session/open.h"

static __thread char reason[OPEN_REASON_BYTES];

const char *paxshm_open_reason(void)
{
	return reason;
}

void open_clear_reason(void)
{
	reason[0] = '\0';
}

int open_refuse(int rc, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vprint_into(reason, sizeof(reason), format, args);
	va_end(args);
	return rc;
}

int open_refuse_late(const struct open_how *how)
{
	unsigned ms = (unsigned)(how->timeout_ns / NS_PER_MS);

	if (strcmp(how->space, SPACE_DEFAULT) == 0 || strcmp(how->space, SPACE_LIST) == 0)
		return open_refuse(-ENOTCONN, "there is an agent, but it did not answer within %u ms", ms);
	return open_refuse(
		-ENOTCONN,
		"the agent of the space \"%s\" did not answer within %u ms (see paxctl spaces, and the log of "
		"paxshmd)",
		how->space, ms);
}

int open_refuse_full(void)
{
	return open_refuse(-ETIMEDOUT, "all sessions of this host were in use until the deadline: end some, or raise "
				       "\"sessions\" in the agent's configuration");
}

int open_refuse_signal(void)
{
	return open_refuse(-EINTR, "interrupted by a signal while waiting for the agent");
}
