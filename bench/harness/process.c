/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/harness/process.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/clock.h"
#include "lib/base/small_file.h"
#include "lib/process/find_program.h"

const char *process_tool(const char *name)
{
	static char room[PATH_MAX];

	return find_own_program(name, NULL, room);
}

double process_bytes(pid_t pid, const char *file, const char *key)
{
	char path[48], kb[32] = "0";

	snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, file);
	small_file_value(path, key, kb, sizeof(kb));
	return strtod(kb, NULL) * 1024;
}

double process_free_bytes(void)
{
	char kb[32] = "0", group[256] = "", path[sizeof(group) + 32];
	double bytes;

	small_file_value("/proc/meminfo", "MemAvailable", kb, sizeof(kb));
	bytes = strtod(kb, NULL) * 1024;
	small_file_value("/proc/self/cgroup", "0::", group, sizeof(group));
	strncat(group, "/", sizeof(group) - strlen(group) - 1);
	for (char *slash; (slash = strrchr(group, '/'));) {
		char limit[32] = "max";

		*slash = '\0';
		snprintf(path, sizeof(path), "/sys/fs/cgroup%s/memory.max", group);
		small_file_value(path, "", limit, sizeof(limit));
		if (strcmp(limit, "max") != 0)
			bytes = MIN(bytes, strtod(limit, NULL));
	}
	return bytes;
}

int process_each_file(pid_t pid, void (*visit)(void *context, const struct stat *file), void *context)
{
	char path[32];
	struct stat file;

	snprintf(path, sizeof(path), "/proc/%d/fd", (int)pid);
	DIR *dir = opendir(path);
	if (!dir)
		return -errno;
	for (const struct dirent *entry; (entry = readdir(dir));)
		if (entry->d_name[0] != '.' && fstatat(dirfd(dir), entry->d_name, &file, 0) == 0)
			visit(context, &file);
	closedir(dir);
	return 0;
}

uint64_t process_cpu_ns(pid_t pid)
{
	clockid_t clock;

	return clock_getcpuclockid(pid, &clock) ? 0 : clock_ns(clock);
}

bool process_write_file(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);

	if (fd < 0)
		return false;
	bool is_written = write(fd, text, strlen(text)) == (ssize_t)strlen(text);

	close(fd);
	return is_written;
}
