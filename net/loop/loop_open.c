/* SPDX-License-Identifier: Apache-2.0 */
/* loop_open: chooses the engine. */
#include <errno.h>

#include "net/loop/loop_engine.h"

int loop_open(struct loop **ret, enum loop_engine engine, const char **ret_why)
{
	const char *why = NULL;
	int rc = -ENOSYS;

	if (engine != LOOP_EPOLL)
		rc = loop_uring_open(ret, &why);
	if (engine == LOOP_EPOLL || (engine == LOOP_AUTO && rc == -ENOSYS))
		rc = loop_epoll_open(ret);
	if (rc == 0)
		loop_timer_open(*ret);
	if (ret_why)
		*ret_why = why;
	return rc;
}
