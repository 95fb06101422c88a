/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/process/find_program.h"

#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <sys/auxv.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"

/* ---- a command ---- */

static int check_file(const char *path, char *ret)
{
	struct stat st;

	if (stat(path, &st) < 0 || faccessat(AT_FDCWD, path, X_OK, AT_EACCESS) < 0)
		return -errno;
	if (!S_ISREG(st.st_mode))
		return -EACCES;
	if (ret)
		snprintf(ret, PATH_MAX, "%s", path);
	return 0;
}

int find_command(const char *file, char *ret)
{
	const char *dir = getenv("PATH");
	char path[PATH_MAX];
	int rc = -ENOENT;

	if (strchr(file, '/'))
		return check_file(file, ret);
	for (dir = dir ? dir : "/bin:/usr/bin"; dir; dir = strchr(dir, ':') ? strchr(dir, ':') + 1 : NULL) {
		size_t len = strcspn(dir, ":");

		snprintf(path, sizeof(path), "%.*s%s%s", (int)len, dir, len ? "/" : "", file);
		int found = check_file(path, ret);
		if (found == 0)
			return 0;
		rc = found == -EACCES ? found : rc;
	}
	return rc;
}

/* ---- a program of paxshm ---- */

/* For dl_iterate_phdr(3): stores the path of the library or program that contains this code. `ret` is zeroed. For a
 * program it uses readlink(), which still yields the directory after an upgrade has replaced the file. Only the
 * first link is emulated by qemu-user, and only the second one outlasts the main thread. */
static int find_own_file(struct dl_phdr_info *info, size_t, void *ret)
{
	uintptr_t here = (uintptr_t)find_own_file;

	for (unsigned i = 0; i < info->dlpi_phnum; i++) {
		uintptr_t from = info->dlpi_addr + info->dlpi_phdr[i].p_vaddr;

		if (info->dlpi_phdr[i].p_type == PT_LOAD && here - from < info->dlpi_phdr[i].p_memsz)
			return *info->dlpi_name ? realpath(info->dlpi_name, ret) != NULL
						: readlink("/proc/self/exe", ret, PATH_MAX - 1) > 0 ||
							  readlink("/proc/thread-self/exe", ret, PATH_MAX - 1) > 0;
	}
	return 0;
}

static bool is_program(const char *directory, const char *from_there, const char *name, char ret[PATH_MAX])
{
	return snprintf(ret, PATH_MAX, "%s/%s%s", directory, from_there, name) < PATH_MAX && check_file(ret, NULL) == 0;
}

static bool find_installed(const char *name, char ret[PATH_MAX])
{
	static const char *const from_there[] = { "", "../bin/", "../sbin/", "../../bin/", "../../sbin/" };
	char own[PATH_MAX] = "";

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

static const char *named_by_variable(const char *name)
{
	if (strcmp(name, "paxshmd") == 0)
		return secure_getenv("PAXSHM_PAXSHMD");
	return strcmp(name, "paxctl") == 0 ? secure_getenv("PAXSHM_PAXCTL") : NULL;
}

const char *find_own_program(const char *name, const char *given, char room[PATH_MAX])
{
	const char *named = named_by_variable(name);

	if (named && *named) /* without a slash, it may be in PATH or in the working directory */
		return !strchr(named, '/') && find_command(named, NULL) && is_program(".", "", named, room) ? room
													    : named;
	if (given && *given)
		return given;
	if (find_installed(name, room))
		return room;
	if (!getauxval(AT_SECURE))
		return name;
	snprintf(room, PATH_MAX, "/usr/bin/%s", name);
	return room;
}
