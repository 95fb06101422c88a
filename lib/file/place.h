/* SPDX-License-Identifier: Apache-2.0 */
/*
 * place: where a path lies in its file system, whatever the mount point is. A place is a hash, and a stored format
 * (docs/dev/protocol.md). It comes from the mount table, which a process reads about once a second. In between,
 * it asks the kernel whether each further directory is still in its mount, which may wait for a file server.
 *
 * Used by: the second key of a file, tree.c, pool_file.c, range_lock.c, and the agent of a pool's member.
 */
#ifndef PAXSHM_LIB_FILE_PLACE_H
#define PAXSHM_LIB_FILE_PLACE_H

#include <stddef.h>
#include <stdint.h>

enum mount_kind {
	MOUNT_LOCAL,  /* no other node mounts it */
	MOUNT_NFS3,   /* its byte-range locks need a daemon, which may be unreachable */
	MOUNT_NFS4,   /* its locks come from the file server itself */
	MOUNT_LUSTRE, /* its caches are coherent, and an empty file needs no data server */
	MOUNT_CEPH,
	MOUNT_OTHER,
};

struct mount {
	enum mount_kind kind;
	bool has_locks;   /* byte-range locks are known to reach all who mount it */
	bool is_part;     /* it binds a subdirectory, as a container does */
	bool may_be_part; /* it is a container's mount of NFS, which does not show that */
	bool is_overlay;
	bool is_automount; /* the automounter has mounted nothing there */
	size_t point_len;  /* of the mount point, which begins the path; 0 for the root directory */
	uint64_t place;    /* of the mount point */
	uint64_t source;   /* the part of the place that names the server or device */
};

/* Returns the mount of a result of path_resolve(). Without /proc, everything lies in one local mount. */
struct mount place_find_mount(const char *path);

/* Returns the place of the first `len` bytes of a path in that mount. */
uint64_t place_in_mount(const struct mount *m, const char *path, size_t len);

/* These take a resolved path, which need not exist. The place of a pool on a local disk includes the host's name. */
uint64_t place_of_file(const char *path);
uint64_t place_of_pool(const char *directory);

#endif
