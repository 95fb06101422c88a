/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file/place.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/file/mount_table.h"

/* The headers of RHEL 8 lack the id of the mount in struct statx. */
#define MOUNT_ID_MASK 0x1000u
#define MOUNT_ID_OFFSET 0x90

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

/* NFS always shows "/" as the root, and appends a bound subdirectory to the source, where it looks like an export. But
 * systemd makes a node's own mounts shared, and those of a container are slaves or private. */
static bool may_be_part(const struct mount_entry *e, enum mount_kind kind)
{
	bool is_of_node = e->is_shared && !e->is_slave;

	return (kind == MOUNT_NFS3 || kind == MOUNT_NFS4) && !is_of_node;
}

/* Hashes name by name, so that it does not matter where one part of a path ends and the next begins. */
static uint64_t hash_names(uint64_t hash, const char *path, size_t len)
{
	for (size_t at = 0, name_len; at < len; at += name_len + 1) {
		name_len = strcspn(path + at, "/");
		if (name_len)
			hash = hash_bytes(hash, path + at, name_len);
	}
	return hash;
}

/* A network file system has the same source on all nodes, and that of NFS includes the mounted subdirectory. But all
 * BeeGFS mounts have one source, and so have those of a FUSE program that sets none. */
static uint64_t place_of_source(const struct mount_entry *e, enum mount_kind kind)
{
	const char *configuration = strstr(e->super_options, ",cfgFile=");
	const char *subtype = strchr(e->type, '.');
	bool is_fuse_without_source = !strcmp(e->source, "/dev/fuse") || (subtype && !strcmp(e->source, subtype + 1));

	if (configuration)
		return hash_bytes(0, configuration + 1, strcspn(configuration + 1, ","));
	if (kind == MOUNT_LOCAL || is_fuse_without_source)
		return hash_mix(e->device);
	return hash_names(0, e->source, strlen(e->source));
}

/* ---- finding the mount of a path ---- */

struct finding {
	struct mount mount;
	bool is_for_directory; /* No entry of the path's directory is a mount point, so the name does not matter. */
	int id;                /* The mount table shows the mount with this id and device. */
	dev_t device;
};

static size_t point_len_of(const struct mount_entry *e)
{
	return strcmp(e->point, "/") ? strlen(e->point) : 0;
}

static struct mount describe(const struct mount_entry *e)
{
	enum mount_kind kind = kind_of(e->type);
	uint64_t source = place_of_source(e, kind);

	return (struct mount){ .kind = kind,
			       .has_locks = has_locks(e, kind),
			       .is_part = strcmp(e->root, "/") != 0,
			       .may_be_part = may_be_part(e, kind),
			       .is_overlay = !strcmp(e->type, "overlay"),
			       .is_automount = !strcmp(e->type, "autofs"),
			       .point_len = point_len_of(e),
			       .place = hash_names(source, e->root, strlen(e->root)),
			       .source = source };
}

static bool is_entry_of_directory(const char *point, const char *path, size_t directory_len)
{
	return !strncmp(point, path, directory_len) && !strchr(point + directory_len, '/');
}

static bool lies_below(const char *path, const char *point, size_t point_len)
{
	return !strncmp(path, point, point_len) && (path[point_len] == '\0' || path[point_len] == '/');
}

/* Finds the longest mount point that begins the path, whose directory has `directory_len` bytes with its slash. It then
 * gives the list, which may be NULL, to mount_list_keep(). */
static struct finding look_up(struct mount_list *list, const char *path, size_t directory_len)
{
	struct finding found = { .mount = { .kind = MOUNT_LOCAL, .has_locks = true },
				 .is_for_directory = true,
				 .id = -1 };
	const struct mount_entry *longest = NULL;

	for (size_t i = 0, longest_len = 0; list && i < list->n; i++) {
		const struct mount_entry *e = &list->mounts[i].entry;
		size_t len = point_len_of(e);

		if (len && is_entry_of_directory(e->point, path, directory_len))
			found.is_for_directory = false;
		if (len < longest_len || !lies_below(path, e->point, len))
			continue;
		longest = e;
		longest_len = len;
	}
	if (longest) {
		found.mount = describe(longest);
		found.id = longest->id;
		found.device = longest->device;
	}
	mount_list_keep(list);
	return found;
}

/* Returns whether the kernel has the file, or else its nearest existing directory, in the mount that was found. Before
 * Linux 5.8 it tells only the device. The client of a network file system answers from its cache. */
static bool is_confirmed(const struct finding *found, const char *path)
{
	int flags = AT_STATX_DONT_SYNC | AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT;
	char existing[PATH_MAX];
	struct statx about;
	uint64_t id;

	snprintf(existing, sizeof(existing), "%s", path);
	while (statx(AT_FDCWD, existing, flags, MOUNT_ID_MASK, &about) < 0) {
		char *slash = memrchr(existing, '/', strlen(existing) - 1);

		if (errno != ENOENT || !slash)
			return false;
		slash[1] = '\0';
	}
	if (!(about.stx_mask & MOUNT_ID_MASK))
		return makedev(about.stx_dev_major, about.stx_dev_minor) == found->device;
	memcpy(&id, (const char *)&about + MOUNT_ID_OFFSET, sizeof(id));
	return id == (uint64_t)found->id;
}

/* The process's copy of the table serves unless a mount has appeared or expired on this path. */
static struct finding find(const char *path, size_t directory_len)
{
	struct mount_list *copy = mount_list_take();

	if (copy) {
		struct finding found = look_up(copy, path, directory_len);

		if (is_confirmed(&found, path))
			return found;
	}
	return look_up(mount_list_read(), path, directory_len);
}

/* An idle mount may have expired since the path was resolved. With "/." at its end, even a mount point is entered. */
static void trigger_automount(const char *path)
{
	char inside[PATH_MAX + 2];

	snprintf(inside, sizeof(inside), "%s/.", path);
	(void)!access(inside, F_OK);
}

/* A lock asks several times, so each thread keeps its last answer for the present second. */
struct mount place_find_mount(const char *path)
{
	static thread_local struct mount answer;
	static thread_local uint64_t answered;
	size_t directory_len = (size_t)(strrchr(path, '/') - path) + 1;
	uint64_t question = hash_bytes((uint64_t)time(NULL), path, directory_len);

	if (question == answered)
		return answer;
	struct finding found = find(path, directory_len);

	if (found.mount.is_automount) {
		trigger_automount(path);
		found = look_up(mount_list_read(), path, directory_len);
		found.is_for_directory = false;
	}
	answered = found.is_for_directory ? question : 0;
	answer = found.mount;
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
