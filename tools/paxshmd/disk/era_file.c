/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/disk/era_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tools/paxshmd/common/files.h"

/* The name has the host's id and not its name, because a renamed host is still the voter that made the promises. */
void era_file_name(const struct config *c, const char *name, char ret[NAME_MAX])
{
	size_t len = (size_t)sprintf(ret, "%s.", name);

	for (const char *at = c->cluster; *at; at++) {
		unsigned char byte = (unsigned char)*at;
		bool plain = (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
			     (byte >= '0' && byte <= '9') || byte == '-' || byte == '_';

		len += (size_t)sprintf(ret + len, plain ? "%c" : "%%%02x", byte);
	}
	sprintf(ret + len, ".%u", c->hosts[c->self].id);
}

/* Returns a hash that identifies this machine, or 0. It needs both ids: machines that boot one image share the machine
 * id, and the containers of one machine share the product UUID. */
static uint64_t this_machine(void)
{
	uint64_t system = files_hash("/etc/machine-id"), board = files_hash("/sys/class/dmi/id/product_uuid");

	return system && board ? hash_mix(system ^ hash_mix(board)) : 0;
}

/* Returns a hash of the voters' ids that does not depend on their order in the configuration. */
static uint64_t hash_of_voters(const struct config *c)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < c->n_hosts; i++)
		if (c->hosts[i].role == HOST_VOTER)
			sum += hash_mix(c->hosts[i].id);
	return sum;
}

int era_file_begin(const struct config *c, struct era_entry *ret, char ret_path[PATH_MAX])
{
	char name[NAME_MAX];

	era_file_name(c, "era", name);
	if (snprintf(ret_path, PATH_MAX, "%s/%s", c->state, name) >= PATH_MAX)
		return -ENAMETOOLONG;
	*ret = (struct era_entry){ .cluster = hash_bytes(1, c->cluster, strlen(c->cluster)),
				   .host = c->hosts[c->self].id,
				   .boot = files_hash(FILES_BOOT_ID),
				   .machine = this_machine(),
				   .voters = config_voters(c),
				   .voters_hash = hash_of_voters(c) };
	return 0;
}

/* Reads the newest entry, and returns its place in the file, 0 or 1. Returns -1 if there is no valid entry, or if it
 * belongs to another cluster or host. */
static int look(int fd, const struct era_entry *self, struct era_entry *ret)
{
	unsigned char file[ERA_FILE_SIZE];
	ssize_t n = pread(fd, file, sizeof(file), 0);
	int place = era_file_newest(file, n < 0 ? 0 : (size_t)n, ret);

	return place >= 0 && ret->cluster == self->cluster && ret->host == self->host ? place : -1;
}

int era_file_read(const char *path, const struct era_entry *self, struct era_entry *ret)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	int rc = fd < 0                                                    ? -errno
		 : look(fd, self, ret) < 0                                 ? -EBADMSG
		 : !ret->voters.n && ret->voters_hash != self->voters_hash ? -EXDEV
									   : 1;

	fd_close(&fd);
	return rc == -ENOENT || rc == -ENOTDIR ? 0 : rc;
}

/* ---- writing ---- */

static int write_at(int fd, const void *bytes, size_t len, int place)
{
	ssize_t n = pwrite(fd, bytes, len, place * (off_t)ERA_FILE_PLACE);

	if (n < 0)
		return -errno;
	if ((size_t)n < len)
		return -ENOSPC;
	return fdatasync(fd) ? -errno : 0;
}

/* Creates the file under a temporary name first, so that no reader sees an empty file. It gets its full size now, so
 * later writes need no more disk space. */
static int create(const char *path, const struct era_entry *r)
{
	unsigned char file[ERA_FILE_SIZE] = { 0 };
	char unfinished[PATH_MAX];
	int fd, rc;

	if (snprintf(unfinished, sizeof(unfinished), "%s.new", path) >= PATH_MAX)
		return -ENAMETOOLONG;
	era_file_encode(r, file);
	fd = open(unfinished, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0644);
	rc = fd < 0 ? -errno : write_at(fd, file, sizeof(file), 0);
	fd_close(&fd);
	/* link() does not overwrite a file that another process has just created. rename() is the fallback for file
	 * systems without hard links. */
	if (!rc && (rc = files_link(unfinished, path)))
		rc = rc == -EEXIST ? -EBUSY : rename(unfinished, path) ? -errno : 0;
	unlink(unfinished);
	return rc ? rc : files_sync_parent(path);
}

static void keep_later(struct era_entry *new, const struct era_entry *old)
{
	new->era = MAX(old->era, new->era);
	if (old->voters.n && old->voters.version > new->voters.version)
		new->voters = old->voters;
}

static int replace(int fd, const struct era_entry *r)
{
	unsigned char bytes[ERA_ENTRY_BYTES];
	struct era_entry old, new = *r;
	int place;

	place = look(fd, r, &old);
	if (place >= 0)
		keep_later(&new, &old);
	new.writes = place < 0 ? 1 : old.writes + 1;
	era_file_encode(&new, bytes);
	return write_at(fd, bytes, sizeof(bytes), place == 0);
}

static int lock_file(int fd)
{
	if (!flock(fd, LOCK_EX | LOCK_NB))
		return 0;
	if (errno == EWOULDBLOCK)
		return -EBUSY;
	return errno == ENOSYS || errno == EOPNOTSUPP ? -ENOLCK : -errno;
}

static int write_entry(const char *path, const struct era_entry *r, bool locks)
{
	int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW), rc;

	if (fd < 0)
		return errno == ENOENT ? create(path, r) : -errno;
	rc = locks ? lock_file(fd) : 0;
	if (!rc)
		rc = replace(fd, r);
	fd_close(&fd);
	return rc;
}

int era_file_write(const char *path, const struct era_entry *r)
{
	return write_entry(path, r, true);
}

int era_file_write_unlocked(const char *path, const struct era_entry *r)
{
	return write_entry(path, r, false);
}
