/* SPDX-License-Identifier: Apache-2.0 */
/* loop_uring_none: stands in for loop_uring.c where the build found no liburing that is new enough (see the
 * Makefile). */
#include <errno.h>

#include "net/loop/loop_engine.h"

int loop_uring_open(struct loop **, const char **ret_why)
{
	*ret_why = "this paxshmd was built without io_uring: build it with make where liburing 2.3 or newer is "
		   "installed";
	return -ENOSYS;
}
