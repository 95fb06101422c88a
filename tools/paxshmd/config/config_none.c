/* SPDX-License-Identifier: Apache-2.0 */
/* config_none: stands in for config.c in a build without libconfuse. */
#include <stdlib.h>
#include <sysexits.h>

#include "lib/base/print.h"
#include "tools/paxshmd/config/config.h"

/* Exits with EX_USAGE, because the command line is at fault and not the file. A service manager does not restart the
 * service after that status. */
int config_read(struct config *, const char *, const char *, char *)
{
	print_error(
		"paxshmd: --config is missing because this paxshmd was built without libconfuse; rebuild it with that "
		"library, or use paxctl job, paxctl serve or paxshmd --single\n");
	exit(EX_USAGE);
}
