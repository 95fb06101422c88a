/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/common/output.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define READABLE_MAX 220u     /* limit for the readable part of a file name, which may have 255 bytes in all */
#define KEPT_BYTES (16 << 20) /* output_limit() keeps this much of the end of the output */

/* Returns the FNV-1a hash, which distinguishes long names with the same beginning. */
static uint64_t hash(const unsigned char *key, size_t len)
{
	uint64_t h = 0xcbf29ce484222325;

	for (size_t i = 0; i < len; i++)
		h = (h ^ key[i]) * 0x100000001b3;
	return h;
}

static bool is_plain(unsigned char byte)
{
	return byte && byte < 128 && (isalnum(byte) || strchr("-_+=@,.", byte));
}

/* The directory is named after the uid that the agent sees. geteuid() would not do: containers share the host's /tmp,
 * and in many of them every user is root. */
char *output_path(const struct paxshm_status *st, const void *key, size_t len, char out[OUTPUT_PATH_MAX])
{
	unsigned char name[3 * PAXSHM_NAME_BYTES + PAXSHM_KEY_MAX];
	size_t n =
		*st->space && strcmp(st->space, "default") != 0 ? (size_t)sprintf((char *)name, "%s@", st->space) : 0;
	char *at = out + sprintf(out, "/tmp/paxshm-%u/", st->session ? st->uid : (unsigned)geteuid());
	const char *end = at + READABLE_MAX;

	n += (size_t)sprintf((char *)name + n, "%s.%s.", st->cluster, st->host);
	memcpy(name + n, key, len);
	n += len;
	for (size_t i = 0; i < n && at < end; i++)
		at += sprintf(at, is_plain(name[i]) ? "%c" : "%%%02x", name[i]);
	if (at >= end)
		at += sprintf(at, "%%%016" PRIx64, hash(name, n));
	strcpy(at, ".out");
	return out;
}

/* Creates and opens the file's directory, and checks that only this user can write to it. In /tmp, another user may
 * have created that directory, or a symbolic link in its place. */
static int open_directory(const char *path)
{
	char directory[OUTPUT_PATH_MAX];
	struct stat st;

	snprintf(directory, sizeof(directory), "%.*s", (int)(strrchr(path, '/') - path), path);
	if (mkdir(directory, 0700) < 0 && errno != EEXIST)
		return -errno;
	int fd = open(directory, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return errno == ELOOP || errno == ENOTDIR ? -EPERM : -errno;
	if (fstat(fd, &st) == 0 && st.st_uid == geteuid() && !(st.st_mode & 022))
		return fd;
	close(fd);
	return -EPERM;
}

/* The old output is freed by punching a hole, not by truncating. The program keeps writing to this file, and a reader
 * such as tail -f notices nothing. */
void output_limit(int fd)
{
	struct stat st;

	if (fstat(fd, &st) == 0 && st.st_size > KEPT_BYTES && st.st_blocks > 2 * KEPT_BYTES / 512)
		(void)!fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, st.st_size - KEPT_BYTES);
}

int output_open(const char *path)
{
	int directory = open_directory(path);

	if (directory < 0)
		return directory;
	int fd =
		openat(directory, strrchr(path, '/') + 1, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600);
	int rc = fd < 0 ? -errno : fd;
	close(directory);
	return rc;
}
