/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_key: the key that makes the hard links of one file exclude each other within a lock service. It comes from the
 * inode, and only a file with several links has one. It is taken in addition to the keys from the path, because a
 * holder may replace the file, which gives the path another inode.
 *
 * One paxshm_lock_many() may name several links of a file. Their handles then share the key, until the last of them
 * releases it. A MultiLock of asyncio takes its locks one by one, and passes ACQUIRE_HOLDS_OTHER_LINK instead.
 *
 * Used by: file_sequence.c, file_exclusion.c and the Python package.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_LINK_KEY_H
#define PAXSHM_LIB_FILE_LOCK_LINK_KEY_H

#include <stdlib.h>

#include "lib/key/handle.h"

struct link_key {
	struct paxshm_lock_handle *key; /* like a second key, it is in no list and has no depth */
	uint64_t inode;                 /* a hash of the inode's number and its file system */
	bool is_granted;
	uint32_t refs;            /* atomic */
	struct link_key *earlier; /* in the list of one call; invalid after that call */
};

/* Returns the `inode` of a resolved path, or 0 unless it names a file with several links. */
uint64_t link_key_inode(const char *path);

/* Returns a reference to the key of that inode for the handle of a file, or NULL if memory is short. The key comes from
 * the list *of_call, or else is new, and is added to it. `of_call` may be NULL. */
struct link_key *link_key_ref(const struct paxshm_lock_handle *l, uint64_t inode, struct link_key **of_call);

/* Drops a reference, and returns whether it was the last. The caller then releases the key, and frees it. */
static inline bool link_key_unref(struct link_key *link)
{
	return atom_add_seq_cst(&link->refs, (uint32_t)-1) == 1;
}

static inline void link_key_free(struct link_key *link)
{
	free(link->key);
	free(link);
}

#endif
