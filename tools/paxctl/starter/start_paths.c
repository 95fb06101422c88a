/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/starter/start_paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/print.h"

/* Symbolic links stay in the path: get_current_dir_name() returns $PWD if that is right. */
char *start_paths_absolute(const char *path)
{
	char *joined = NULL;

	if (path && *path == '/')
		return strdup(path);
	char *here = get_current_dir_name();
	if (!here || !path)
		return here;
	if (asprintf(&joined, "%s/%s", here, path) < 0)
		joined = NULL;
	free(here);
	return joined;
}

/* Returns `path` if it leads to the file `st`; else frees it and returns NULL. */
static char *keep_if_same(char *path, const struct stat *st)
{
	struct stat found;

	if (path && st && stat(path, &found) == 0 && found.st_dev == st->st_dev && found.st_ino == st->st_ino)
		return path;
	free(path);
	return NULL;
}

int start_paths_init(struct start_paths *p, const char *directory, const char *output)
{
	struct stat st;
	bool is_file = output && fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode);

	p->output = is_file ? keep_if_same(start_paths_absolute(output), &st) : NULL;
	p->directory = start_paths_absolute(directory);
	if (directory && chdir(directory) < 0) {
		int rc = -errno;

		start_paths_release(p);
		return rc;
	}
	p->directory = keep_if_same(p->directory, stat(".", &st) == 0 ? &st : NULL);
	return 0;
}

void start_paths_release(struct start_paths *p)
{
	free(p->directory);
	free(p->output);
	*p = (struct start_paths){ 0 };
}

/* O_NONBLOCK: the guard must not wait for the reader of a FIFO that has taken the file's place. */
static void reopen_output(const char *path)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_NONBLOCK | O_CLOEXEC, 0666);

	if (fd < 0) {
		print_error("paxctl: cannot write to %s: %s; output goes to the previous file\n", path,
			    strerror(errno));
		return;
	}
	fcntl(fd, F_SETFL, O_APPEND);
	dup2(fd, STDOUT_FILENO);
	dup2(fd, STDERR_FILENO);
	close(fd);
}

int start_paths_resolve(const struct start_paths *p)
{
	if (p->output)
		reopen_output(p->output);
	if (!p->directory || chdir(p->directory) == 0)
		return 0;
	int rc = -errno;

	print_error("paxctl: working directory %s: %s\n", p->directory, strerror(-rc));
	return rc;
}
