/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/job/pool_folder.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "lib/job/job_options.h"

#define ROSTER_PREFIX "roster."

const char *pool_folder(const char *name, char ret[POOL_FOLDER_BYTES])
{
	const char *home = secure_getenv("HOME");
	int len;

	if (!job_is_serve_name(name))
		return "the name of a pool must be a word such as pool, or an absolute path";
	if (*name == '/')
		len = snprintf(ret, POOL_FOLDER_BYTES, "%s", name);
	else if (home && *home == '/' && !strchr(home, '\n'))
		len = snprintf(ret, POOL_FOLDER_BYTES, "%s" JOB_HOME_FOLDER "%s", home, name);
	else
		return "HOME is not set; give the absolute path of the pool's directory in ~/.paxshm";
	if (len >= (int)POOL_FOLDER_BYTES)
		return "the path of the pool's directory is too long; choose a shorter one";
	while (len > 1 && ret[len - 1] == '/') /* as the shell's completion adds it */
		ret[--len] = '\0';
	return NULL;
}

const char *pool_name(const char *folder)
{
	const char *home = getenv("HOME");
	size_t len = home ? strlen(home) : 0;

	if (!len || strncmp(folder, home, len) != 0 ||
	    strncmp(folder + len, JOB_HOME_FOLDER, strlen(JOB_HOME_FOLDER)) != 0)
		return folder;
	return folder + len + strlen(JOB_HOME_FOLDER);
}

/* Each new voter writes a roster there. 0: it is no pool. */
static time_t last_used(const char *folder)
{
	DIR *dir = opendir(folder);
	const struct dirent *entry = NULL;
	struct stat st = { 0 };

	if (!dir)
		return 0;
	while ((entry = readdir(dir)) && strncmp(entry->d_name, ROSTER_PREFIX, strlen(ROSTER_PREFIX)) != 0)
		;
	if (entry)
		fstat(dirfd(dir), &st);
	closedir(dir);
	return st.st_mtime;
}

bool pool_find_latest(char ret_name[POOL_FOLDER_BYTES])
{
	const char *home = secure_getenv("HOME");
	char folder[POOL_FOLDER_BYTES];
	time_t latest = 0;
	DIR *pools;

	if (!home || snprintf(folder, sizeof(folder), "%s" JOB_HOME_FOLDER, home) >= (int)sizeof(folder) ||
	    !(pools = opendir(folder)))
		return false;
	for (const struct dirent *entry; (entry = readdir(pools));) {
		time_t since = pool_folder(entry->d_name, folder) ? 0 : last_used(folder);

		if (since > latest) {
			latest = since;
			snprintf(ret_name, POOL_FOLDER_BYTES, "%s", entry->d_name);
		}
	}
	closedir(pools);
	return latest != 0;
}
