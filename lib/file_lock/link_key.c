/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file_lock/link_key.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "lib/file/file_key.h"
#include "lib/file/place.h"
#include "shm/atom.h"

/* stat() also asks for the size, for which Lustre waits for its data servers, and NFS writes the file back. So it only
 * serves where a container forbids statx(). */
static bool examine(const char *path, struct stat *ret)
{
	struct statx found;

	if (statx(AT_FDCWD, path, 0, STATX_TYPE | STATX_NLINK | STATX_INO, &found) < 0)
		return errno != ENOENT && stat(path, ret) == 0;
	*ret = (struct stat){ .st_mode = found.stx_mode,
			      .st_nlink = found.stx_nlink,
			      .st_ino = found.stx_ino,
			      .st_dev = makedev(found.stx_dev_major, found.stx_dev_minor) };
	return true;
}

/* A network file system has another device number on each node, and its mounts may name different directories of the
 * server. So only its kind counts. At worst, two linked files with one number on two servers exclude each other. */
uint64_t link_key_inode(const char *path)
{
	struct stat st;

	if (!examine(path, &st) || S_ISDIR(st.st_mode) || st.st_nlink < 2)
		return 0;
	enum mount_kind kind = place_find_mount(path).kind;
	uint64_t identity[] = { kind, kind == MOUNT_LOCAL ? st.st_dev : 0, st.st_ino };

	return hash_bytes(0, identity, sizeof(identity)) | 1;
}

static struct link_key *find(struct link_key *list, uint64_t inode)
{
	while (list && list->inode != inode)
		list = list->earlier;
	return list;
}

/* The key has the form of a second key, so that lists leave it out. */
static struct link_key *create(const struct paxshm_lock_handle *l, uint64_t inode)
{
	struct link_key *link = calloc(1, sizeof(*link));
	uint8_t key[PLACE_KEY_LEN];

	file_key_of_place(inode, key);
	if (!link)
		return NULL;
	link->key = handle_new(l->session, key, sizeof(key), 0);
	if (!link->key) {
		free(link);
		return NULL;
	}
	link->key->is_auxiliary = true;
	link->key->limit = l->limit;
	link->inode = inode;
	link->refs = 1;
	return link;
}

struct link_key *link_key_ref(const struct paxshm_lock_handle *l, uint64_t inode, struct link_key **of_call)
{
	struct link_key *link = of_call ? find(*of_call, inode) : NULL;

	if (link) {
		atom_add_seq_cst(&link->refs, 1u);
		return link;
	}
	link = create(l, inode);
	if (link && of_call) {
		link->earlier = *of_call;
		*of_call = link;
	}
	return link;
}
