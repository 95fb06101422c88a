/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file/place.h"

#include <limits.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/file/mount_table.h"

static enum mount_kind kind_of(const char *type)
{
	static const char *const local[] = { "ext2", "ext3",  "ext4",  "xfs",    "btrfs",  "zfs",
					     "f2fs", "tmpfs", "ramfs", "rootfs", "overlay" };
	static const char *const network[] = {
		[MOUNT_NFS3] = "nfs", [MOUNT_NFS4] = "nfs4", [MOUNT_LUSTRE] = "lustre", [MOUNT_CEPH] = "ceph"
	};

	for (size_t i = 0; i < ARRAY_LEN(local); i++)
		if (!strcmp(type, local[i]))
			return MOUNT_LOCAL;
	for (enum mount_kind kind = MOUNT_NFS3; kind < MOUNT_OTHER; kind++)
		if (!strcmp(type, network[kind]))
			return kind;
	return MOUNT_OTHER;
}

/* `option` begins with a comma, because the first option is always "ro" or "rw". */
static bool has_option(const struct mount_entry *e, const char *option)
{
	return strstr(e->super_options, option);
}

/* Lustre 2.17 shows "nolock" on a default mount, where it does not concern these locks. */
static bool has_locks(const struct mount_entry *e, enum mount_kind kind)
{
	if (kind == MOUNT_NFS3 || kind == MOUNT_NFS4)
		return !has_option(e, ",nolock") && !has_option(e, ",local_lock=all") &&
		       !has_option(e, ",local_lock=posix");
	if (kind == MOUNT_LUSTRE)
		return !has_option(e, ",localflock") && !has_option(e, ",noflock");
	return kind != MOUNT_OTHER;
}

/* Hashes name by name, so that it does not matter where one part of a path ends and the next begins. */
static uint64_t hash_names(uint64_t hash, const char *path, size_t len)
{
	for (size_t at = 0, name_len; at < len; at += name_len + 1)
		if ((name_len = strcspn(path + at, "/")))
			hash = hash_bytes(hash, path + at, name_len);
	return hash;
}

/* A network file system has the same source on all nodes, and that of NFS includes the mounted subdirectory. But all
 * BeeGFS mounts have one source, and so have those of a FUSE program that sets none. */
static uint64_t place_of_source(const struct mount_entry *e, enum mount_kind kind)
{
	const char *configuration = strstr(e->super_options, ",cfgFile="), *subtype = strchr(e->type, '.');

	if (configuration)
		return hash_bytes(0, configuration + 1, strcspn(configuration + 1, ","));
	if (kind == MOUNT_LOCAL || !strcmp(e->source, "/dev/fuse") || (subtype && !strcmp(e->source, subtype + 1)))
		return hash_mix(e->device);
	return hash_names(0, e->source, strlen(e->source));
}

/* Finds the longest mount point that begins the path. Returns false if an entry of the path's directory, which has
 * `directory_len` bytes with its slash, is a mount point: the answer then depends on the file's name. */
static bool look_up(const char *path, size_t directory_len, struct mount *ret)
{
	struct mount_table table = mount_table_open("/proc/thread-self/mountinfo");
	bool is_for_directory = true;

	*ret = (struct mount){ .kind = MOUNT_LOCAL, .has_locks = true };
	for (const struct mount_entry *e; (e = mount_table_next(&table));) {
		size_t len = strcmp(e->point, "/") ? strlen(e->point) : 0;

		if (len && !strncmp(e->point, path, directory_len) && !strchr(e->point + directory_len, '/'))
			is_for_directory = false;
		if (len < ret->point_len || strncmp(path, e->point, len) != 0 || (path[len] && path[len] != '/'))
			continue;
		ret->kind = kind_of(e->type);
		ret->has_locks = has_locks(e, ret->kind);
		ret->point_len = len;
		ret->is_part = strcmp(e->root, "/") != 0;
		ret->is_overlay = !strcmp(e->type, "overlay");
		ret->is_automount = !strcmp(e->type, "autofs");
		ret->source = place_of_source(e, ret->kind);
		ret->place = hash_names(ret->source, e->root, strlen(e->root));
	}
	mount_table_close(&table);
	return is_for_directory;
}

/* An idle mount may have expired since the path was resolved. With "/." at its end, even a mount point is entered. */
static void trigger_automount(const char *path)
{
	char inside[PATH_MAX + 2];

	snprintf(inside, sizeof(inside), "%s/.", path);
	(void)!access(inside, F_OK);
}

/* The table can have thousands of lines, so each thread keeps its last answer for the present second. */
struct mount place_find_mount(const char *path)
{
	static __thread struct mount answer;
	static __thread uint64_t answered;
	size_t directory_len = (size_t)(strrchr(path, '/') - path) + 1;
	uint64_t question = hash_bytes((uint64_t)time(NULL), path, directory_len);

	if (question == answered)
		return answer;
	bool is_for_directory = look_up(path, directory_len, &answer);

	if (answer.is_automount) {
		trigger_automount(path);
		(void)look_up(path, directory_len, &answer);
		is_for_directory = false;
	}
	answered = is_for_directory ? question : 0;
	return answer;
}

uint64_t place_in_mount(const struct mount *m, const char *path, size_t len)
{
	return hash_names(m->place, path + m->point_len, len - m->point_len);
}

uint64_t place_of_file(const char *path)
{
	struct mount m = place_find_mount(path);

	return place_in_mount(&m, path, strlen(path));
}

uint64_t place_of_pool(const char *directory)
{
	char host[HOST_NAME_MAX + 1] = "";

	if (place_find_mount(directory).kind == MOUNT_LOCAL)
		gethostname(host, sizeof(host));
	return hash_bytes(place_of_file(directory), host, strlen(host));
}
