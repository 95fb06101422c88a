/* SPDX-License-Identifier: Apache-2.0 */
/* verbs_library: finds libibverbs at run time. */
#include "net/rdma/verbs_internal.h"

#include <dirent.h>

struct optional libibverbs = { .soname = "libibverbs.so.1", .newest = "_ibv_query_gid_table" };
void *(*verbs_mock)(const char *name);

bool verbs_exist(void)
{
	DIR *devices = opendir("/sys/class/infiniband");
	bool found = verbs_mock != NULL;
	const struct dirent *d;

	while (devices && (d = readdir(devices)))
		found |= d->d_name[0] != '.';
	if (devices)
		closedir(devices);
	return found;
}
