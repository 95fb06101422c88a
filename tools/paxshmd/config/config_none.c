/* SPDX-License-Identifier: Apache-2.0 */
/* config_none: stands in for config.c in a build without libconfuse. */
#include <errno.h>

#include "tools/paxshmd/config/config.h"

int config_read(struct config *ret, const char *path, const char *host, char *why)
{
	(void)ret, (void)path, (void)host;
	return because(why, -ENOSYS,
		       "--config is missing because this paxshmd was built without libconfuse; rebuild it with that "
		       "library, or use paxctl job, paxctl serve or --single");
}
