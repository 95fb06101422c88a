/* SPDX-License-Identifier: Apache-2.0 */
/* verbs_library: finds libibverbs at run time. */
#include "net/rdma/verbs_internal.h"

#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>

const struct verbs_library *verbs_library;

static struct verbs_library library = { .ipoib_find_ = ipoib_find };

bool verbs_exist(void)
{
	DIR *devices = opendir("/sys/class/infiniband");
	bool found = verbs_library && verbs_library != &library;
	const struct dirent *d;

	while (devices && (d = readdir(devices)))
		found |= d->d_name[0] != '.';
	if (devices)
		closedir(devices);
	return found;
}

int verbs_library_open(const char **ret_why)
{
	void *so;

	if (verbs_library)
		return 0;
	so = dlopen("libibverbs.so.1", RTLD_NOW | RTLD_LOCAL);
	if (!so) {
		*ret_why = "libibverbs.so.1 cannot be opened: install libibverbs1 and ibverbs-providers (libibverbs, "
			   "rdma-core)";
		return -ENOENT;
	}
#define X(name) \
	library.name##_ = (__typeof__(library.name##_))dlsym(so, #name); \
	if (!library.name##_) { \
		*ret_why = "libibverbs.so.1 is too old: it has no " #name; \
		dlclose(so); \
		return -ENOSYS; \
	}
	VERBS_CALLS(X)
#undef X
	verbs_library = &library; /* It is never unloaded, because a provider may still refer to it. */
	return 0;
}
