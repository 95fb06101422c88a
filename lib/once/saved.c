/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/once/saved.h"

#include <errno.h>
#include <fts.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/once/store.h"

#define OLD "old"
#define OLD_STAMP "old-stamp"

static const struct slot {
	const char *output, *stamp;
} slots[] = { { "partial-1", "partial-1-stamp" }, { "partial-2", "partial-2-stamp" } };

/* ---- trees ---- */

static FTS *open_walk(char *path)
{
	return fts_open((char *[]){ path, NULL }, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
}

static uint64_t size_of(char *path)
{
	FTS *walk = open_walk(path);
	uint64_t bytes = 0;

	if (!walk)
		return 0;
	for (const FTSENT *entry; (entry = fts_read(walk));)
		if (entry->fts_info == FTS_F)
			bytes += (uint64_t)entry->fts_statp->st_size;
	fts_close(walk);
	return bytes;
}

static bool has_counterpart(const char *output, const char *below)
{
	char path[2 * ENTRY_PATH_BYTES];
	struct stat attributes;

	snprintf(path, sizeof(path), "%s%s", output, below);
	return lstat(path, &attributes) == 0;
}

/* Deletes each file of a copy that `output` has too, and then the empty directories. Returns whether nothing is
 * left. */
static bool delete_files(char *copy, const char *output)
{
	FTS *walk = open_walk(copy);
	size_t len = strlen(copy);

	if (!walk)
		return false;
	for (const FTSENT *entry; (entry = fts_read(walk));) {
		if (entry->fts_info == FTS_D) {
			if ((entry->fts_statp->st_mode & S_IRWXU) != S_IRWXU)
				(void)chmod(entry->fts_path, entry->fts_statp->st_mode | S_IRWXU);
		} else if (entry->fts_info == FTS_DP) {
			(void)rmdir(entry->fts_path);
		} else if (has_counterpart(output, entry->fts_path + len)) {
			(void)unlink(entry->fts_path);
		}
	}
	fts_close(walk);
	return !entry_exists(copy);
}

/* ---- entries ---- */

static bool delete_if_empty(const char *file)
{
	struct stat attributes;

	if (lstat(file, &attributes) < 0)
		return false;
	if (S_ISDIR(attributes.st_mode))
		return rmdir(file) == 0;
	return S_ISREG(attributes.st_mode) && attributes.st_size == 0 && unlink(file) == 0;
}

/* Renames a copy to the first free name with "kept-N" in place of the suffix of `like`. The lock keeps that name
 * unused; NFS lacks RENAME_NOREPLACE. */
static int keep(const char *copy, const char *like, char ret[ENTRY_PATH_BYTES])
{
	int len = (int)(strrchr(like, '.') - like);
	struct stat attributes;
	unsigned n = 0;

	do
		snprintf(ret, ENTRY_PATH_BYTES, "%.*s.kept-%u", len, like, ++n);
	while (lstat(ret, &attributes) == 0);
	return entry_move_here(ret, copy);
}

static int write_stamp(const char *file, const char *suffix, struct once_stamp stamp)
{
	char path[ENTRY_PATH_BYTES], text[STAMP_TEXT_BYTES];

	return store_put(file, suffix, store_write_text, stamp_format(stamp, "", text), path);
}

static struct once_stamp read_stamp(const char *file, const char *suffix)
{
	char path[ENTRY_PATH_BYTES], rest[STAMP_TEXT_BYTES];

	return store_find(file, suffix, path) ? stamp_read(path, rest) : (struct once_stamp){ 0 };
}

static void remove_stamp(const char *file, const char *suffix)
{
	char path[ENTRY_PATH_BYTES];

	while (store_find(file, suffix, path) && unlink(path) == 0)
		;
}

/* ---- partial output ---- */

/* Returns a free slot. If both are taken, the smaller copy must go. Those of its files are kept that are neither in
 * the larger copy nor in the partial output that will take its place. */
static const struct slot *free_slot(const char *file)
{
	char copies[ARRAY_LEN(slots)][ENTRY_PATH_BYTES], kept[ENTRY_PATH_BYTES];

	for (size_t i = 0; i < ARRAY_LEN(slots); i++)
		if (!store_find(file, slots[i].output, copies[i]))
			return &slots[i];
	size_t smaller = size_of(copies[0]) < size_of(copies[1]) ? 0 : 1;
	char *copy = copies[smaller];
	bool is_gone = delete_files(copy, copies[1 - smaller]) || delete_files(copy, file);

	if (!is_gone && keep(copy, copy, kept) == 0)
		print_error("paxshm: %s: files that only an earlier attempt had are in %s\n", file, kept);
	return &slots[smaller];
}

int saved_add_partial(const char *file, struct once_stamp resumable, char ret[ENTRY_PATH_BYTES])
{
	char beside[ENTRY_PATH_BYTES];

	*ret = '\0';
	if (delete_if_empty(file))
		return 0;
	for (size_t i = 0; i < ARRAY_LEN(slots); i++)
		remove_stamp(file, slots[i].stamp);
	const struct slot *slot = free_slot(file);
	int rc = store_put(file, slot->output, entry_move_here, file, ret);

	if (rc == 0 && resumable.is_set)
		(void)write_stamp(file, slot->stamp, resumable);
	if (rc == -EACCES)
		rc = keep(file, store_beside(file, slot->output, beside), ret);
	store_tidy(file);
	return rc;
}

void saved_resume_partial(const char *file, struct once_stamp stamp)
{
	char copy[ENTRY_PATH_BYTES];

	for (const struct slot *slot = slots; slot < slots + ARRAY_LEN(slots); slot++) {
		if (stamp_equals(read_stamp(file, slot->stamp), stamp) && store_find(file, slot->output, copy)) {
			remove_stamp(file, slot->stamp);
			(void)entry_move_here(file, copy);
		}
	}
}

/* ---- after a success ---- */

/* The copy is renamed first, so that a half-deleted one never returns, and later attempts spare the rest. */
static void prune(const char *file, const char *copy)
{
	char kept[ENTRY_PATH_BYTES];

	if (keep(copy, copy, kept) == 0 && !delete_files(kept, file))
		print_error("paxshm: %s: earlier files that the new output does not replace are in %s\n", file, kept);
}

void saved_prune(const char *file, const char *old)
{
	char copy[ENTRY_PATH_BYTES];
	bool has_pruned = *old;

	if (*old) {
		prune(file, old);
		remove_stamp(file, OLD_STAMP);
	}
	for (const struct slot *slot = slots; slot < slots + ARRAY_LEN(slots); slot++) {
		if (store_find(file, slot->output, copy)) {
			remove_stamp(file, slot->stamp);
			prune(file, copy);
			has_pruned = true;
		}
	}
	if (has_pruned)
		store_tidy(file);
}

/* ---- the old output ---- */

/* The stamp's file is written before the move and removed after the return, so the old output never lacks it. */
void saved_find_old(const char *file, char ret[ENTRY_PATH_BYTES])
{
	struct stat attributes;

	if (store_find(file, OLD_STAMP, ret) &&
	    (store_find(file, OLD, ret) || lstat(store_beside(file, OLD, ret), &attributes) == 0))
		return;
	*ret = '\0';
}

/* An old output may still be here, if the last rebuild was killed just after its success. */
int saved_add_old(const char *file, struct once_stamp stamp, char ret[ENTRY_PATH_BYTES])
{
	saved_find_old(file, ret);
	if (*ret)
		prune(file, ret);
	*ret = '\0';
	if (delete_if_empty(file))
		return 0;
	int rc = write_stamp(file, OLD_STAMP, stamp);

	if (rc == 0) {
		rc = store_put(file, OLD, entry_move_here, file, ret);
		if (rc == -EACCES) /* Another user's directory can only be renamed in its parent. */
			rc = entry_move_here(store_beside(file, OLD, ret), file);
	}
	if (rc < 0) {
		*ret = '\0';
		remove_stamp(file, OLD_STAMP);
		store_tidy(file);
	}
	return rc;
}

/* A directory has its stamp inside. */
int saved_restore_old(const char *file, const char *old)
{
	struct once_stamp stamp = { 0 };
	struct stat attributes = { 0 };

	if (lstat(old, &attributes) == 0 && !S_ISDIR(attributes.st_mode))
		stamp = read_stamp(file, OLD_STAMP);
	int rc = store_write_stamp(file, stamp, attributes.st_mtime);

	if (rc == 0)
		rc = entry_force(entry_move_here, file, old);
	if (rc < 0)
		return rc;
	remove_stamp(file, OLD_STAMP);
	store_tidy(file);
	entry_announce(file);
	return 0;
}
