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

bool installed_program(const char *name, char ret[PATH_MAX])
{
	static const char *const from_there[] = { "", "../bin/", "../../bin/", "../sbin/", "../../sbin/" };
	char own[PATH_MAX];

	if (!dl_iterate_phdr(find_own_file, own))
		return false;
	*strrchr(own, '/') = '\0';
	for (unsigned i = 0; i < ARRAY_LEN(from_there); i++)
		if (snprintf(ret, PATH_MAX, "%s/%s%s", own, from_there[i], name) < PATH_MAX && access(ret, X_OK) == 0)
			return true;
	return false;
}
