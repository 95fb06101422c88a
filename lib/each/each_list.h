/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_list: the pieces of a list, which are its items without the duplicates, and their outputs and inputs. Pieces are
 * counted from 0. Paths are computed when they are needed, so a long list takes little memory. The number of system
 * calls does not depend on the list's length, because every worker builds the list for itself.
 *
 * Used by: the other files of `each`.
 */
#ifndef PAXSHM_LIB_EACH_EACH_LIST_H
#define PAXSHM_LIB_EACH_EACH_LIST_H

#include <linux/limits.h>

#include "lib/each/each_map.h"
#include "lib/once/once.h"

#define NO_PIECE UINT32_MAX

struct each_list {
	struct paxshm_each_options options; /* The caller owns all that these point to. */
	enum once_mode mode;
	uint32_t n_pieces;
	uint32_t *indexes;       /* Each piece has the index of its item in the options. */
	struct each_map by_path; /* This maps the hash of a path to its piece, plus 1. */
	uint64_t id;             /* Lists have the same id if they have the same paths, inputs and stamp. */
	char cwd[PATH_MAX];      /* Relative paths keep their meaning after a chdir(2). */
	char top[PATH_MAX];      /* The records of runs lie in this directory, which may not exist yet. */
	size_t fixed_len;        /* So many bytes of the output's pattern name a directory, and have no field. */
	/* The beginning of an output that was resolved last, and its result. */
	char head[PATH_MAX], resolved_head[PATH_MAX];
	bool has_head;
};

/* Returns 0, or an error that paxshm_open_reason() explains. `list` is zeroed, and needs each_list_release() anyway. */
int each_list_init(struct each_list *list, const struct paxshm_each_options *options, enum once_mode mode);
void each_list_release(struct each_list *list);

const char *each_list_item(const struct each_list *list, uint32_t piece);
/* Returns the output as the user has spelt it. */
const char *each_list_output(const struct each_list *list, uint32_t piece, char ret[PATH_MAX]);
/* Returns the output's *path*, which is absolute and has no ".", ".." or doubled slash. It may have symbolic links. */
const char *each_list_path(struct each_list *list, uint32_t piece, char ret[PATH_MAX]);
/* Returns the piece with this path, or NO_PIECE. */
uint32_t each_list_find(struct each_list *list, const char *path);

/* The hash of a piece's path names the piece in the records of a run. */
uint64_t each_list_hash(struct each_list *list, uint32_t piece);
uint32_t each_list_find_hash(const struct each_list *list, uint64_t hash);

/* Returns whether it depends on inputs or a text that a piece is done. */
bool each_list_has_stamps(const struct each_list *list);

/* Returns whether the command is `true` and has inputs or a text, so that it only stamps finished outputs. */
bool each_list_only_restamps(const struct each_list *list);

/* Makes the `once` of a piece, with its inputs and its stamp. Returns as paxshm_once_new(). */
int each_list_new_once(struct each_list *list, uint32_t piece, paxshm_once **ret_once);

#endif
