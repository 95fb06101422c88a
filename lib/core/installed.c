/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/core/installed.h"

#include <link.h>
#include <unistd.h>

#include "lib/base/base.h"

/* The file that this code was loaded from. */
static int find_own_file(struct dl_phdr_info *info, size_t size, void *ret)
{
	uintptr_t here = (uintptr_t)find_own_file;

	(void)size;
	for (unsigned i = 0; i < info->dlpi_phnum; i++) {
		uintptr_t from = info->dlpi_addr + info->dlpi_phdr[i].p_vaddr;

		if (info->dlpi_phdr[i].p_type == PT_LOAD && here - from < info->dlpi_phdr[i].p_memsz)
			return realpath(*info->dlpi_name ? info->dlpi_name : "/proc/self/exe", ret) != NULL;
	}
	return 0;
}

static bool is_program(const char *folder, const char *from_there, const char *name, char ret[PATH_MAX])
{
	return snprintf(ret, PATH_MAX, "%s/%s%s", folder, from_there, name) < PATH_MAX && access(ret, X_OK) == 0;
}

bool installed_program(const char *name, char ret[PATH_MAX])
{
	static const char *const from_there[] = { "", "../bin/", "../../bin/", "../sbin/", "../../sbin/" };
	char own[PATH_MAX];

	if (!dl_iterate_phdr(find_own_file, own))
		return false;
	*strrchr(own, '/') = '\0';
	/* pip puts the library into PREFIX/lib/pythonX.Y/site-packages/paxshm, and the programs into PREFIX/bin. */
	if (strstr(own, "-packages/paxshm") && is_program(own, "../../../../bin/", name, ret))
		return true;
	for (unsigned i = 0; i < ARRAY_LEN(from_there); i++)
		if (is_program(own, from_there[i], name, ret))
			return true;
	return false;
}
