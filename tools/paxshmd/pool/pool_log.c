/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/pool/pool_log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "tools/paxshmd/common/files.h"

#define MARK " part=" /* each line of common/log.h has it */

int pool_log_open(struct pool_log *ret, const char *directory, const char *name)
{
	int ends[2];

	snprintf(ret->path, sizeof(ret->path), "%s/log.%s", directory, name);
	if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) || dup2(ends[1], STDERR_FILENO) < 0)
		return -errno;
	close(ends[1]);
	ret->fd = ends[0];
	return 0;
}

static void append(const char *path, const char *lines, size_t len)
{
	int fd = files_is_ours(path, MARK) ? open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600) : -1;
	char old[PATH_MAX + sizeof(".old")];

	if (fd < 0)
		return;
	(void)files_make_private(path);
	snprintf(old, sizeof(old), "%s.old", path);
	if (write(fd, lines, len) > 0 && lseek(fd, 0, SEEK_CUR) >= POOL_LOG_BYTES)
		(void)(files_is_ours(old, MARK) ? rename(path, old) : unlink(path));
	close(fd);
}

void pool_log_flush(const struct pool_log *l)
{
	char lines[1 << 16]; /* the capacity of a pipe */
	ssize_t n = read(l->fd, lines, sizeof(lines));

	if (n > 0)
		append(l->path, lines, (size_t)n);
}
