/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/job/pool_folder.h"

#include <dirent.h>
#include <limits.h>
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
		return "HOME is not set; give the absolute path of the pool's folder in ~/.paxshm";
	if (len >= (int)POOL_FOLDER_BYTES)
		return "the path of the pool's folder is too long; choose a shorter one";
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

/* ---- a pool that runs: docs/protocol.md describes the roster ---- */

static FILE *open_latest_roster(const char *folder)
{
	DIR *dir = opendir(folder);
	unsigned long long latest = 0;
	char path[PATH_MAX];

	if (!dir)
		return NULL;
	for (const struct dirent *entry; (entry = readdir(dir));) {
		if (strncmp(entry->d_name, ROSTER_PREFIX, strlen(ROSTER_PREFIX)) != 0)
			continue;
		unsigned long long generation = strtoull(entry->d_name + strlen(ROSTER_PREFIX), NULL, 10);

		latest = generation > latest ? generation : latest;
	}
	closedir(dir);
	snprintf(path, sizeof(path), "%s/" ROSTER_PREFIX "%llu", folder, latest);
	return fopen(path, "re");
}

/* When the roster was written; 0: all its servers have been stopped, or there is none. */
static time_t running_since(const char *folder)
{
	FILE *roster = open_latest_roster(folder);
	char buffer[BUFSIZ], line[256], state[16];
	struct stat st = { 0 };

	if (!roster)
		return 0;
	setvbuf(roster, buffer, _IOFBF, sizeof(buffer));
	while (fgets(line, sizeof(line), roster))
		if (sscanf(line, "server %*s %*s %*s %15s", state) == 1 && strcmp(state, "started") == 0)
			fstat(fileno(roster), &st);
	fclose(roster);
	explicit_bzero(buffer, sizeof(buffer)); /* it had the pool's key */
	explicit_bzero(line, sizeof(line));
	return st.st_mtime;
}

bool pool_find_running(char ret_name[POOL_FOLDER_BYTES])
{
	const char *home = secure_getenv("HOME");
	char folder[POOL_FOLDER_BYTES];
	time_t latest = 0;
	DIR *pools;

	if (!home || snprintf(folder, sizeof(folder), "%s" JOB_HOME_FOLDER, home) >= (int)sizeof(folder) ||
	    !(pools = opendir(folder)))
		return false;
	for (const struct dirent *entry; (entry = readdir(pools));) {
		time_t since = pool_folder(entry->d_name, folder) ? 0 : running_since(folder);

		if (since > latest) {
			latest = since;
			snprintf(ret_name, POOL_FOLDER_BYTES, "%s", entry->d_name);
		}
	}
	closedir(pools);
	return latest != 0;
}
