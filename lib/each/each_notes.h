/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_notes: what each run has tried of the pieces that are not done (docs/dev/protocol.md). A note is a file whose
 * length counts the attempts of one run at one piece. A second file says that the run has given the piece up, so a
 * single listing tells an idle worker which pieces remain. Notes are never synced, because they only limit repetitions.
 *
 * Each user has a directory of notes, so nobody needs the permission to change another user's.
 *
 * Used by: the other files of `each`.
 */
#ifndef PAXSHM_LIB_EACH_EACH_NOTES_H
#define PAXSHM_LIB_EACH_EACH_NOTES_H

#include "lib/each/each_list.h"
#include "lib/once/entry.h"

#define EACH_ATTEMPTS 3                   /* A run begins a piece at most so often. */
#define EACH_GIVEN_UP (EACH_ATTEMPTS + 1) /* This count means that the run has given the piece up. */
#define EACH_PLAN_PREFIX "plan-"

struct each_note {
	uint64_t run;
	uint32_t piece;
	bool is_given_up; /* This is the second file. */
};

struct each_notes {
	struct each_list *list;
	uint64_t run;
	char directory[ENTRY_PATH_BYTES];
	struct each_note *listed; /* These are the notes of the list's pieces at the last listing, sorted by piece. */
	size_t n_listed, capacity;
};

/* This is what the last listing has shown of one piece. */
struct each_history {
	bool is_given_up; /* by this run */
	bool has_failed;  /* in any run */
	bool may_be_running;
};

void each_notes_init(struct each_notes *notes, struct each_list *list, uint64_t run);
void each_notes_release(struct each_notes *notes);

/* These list this user's notes, or those of all users. They return 0 or -errno. */
int each_notes_list(struct each_notes *notes);
int each_notes_list_all_users(struct each_notes *notes);
struct each_history each_notes_history(const struct each_notes *notes, uint32_t piece);

/* Returns whether any run has begun the piece. It looks at the notes that the last listing has shown. */
bool each_notes_is_tried(const struct each_notes *notes, uint32_t piece);

/* Adds `by` to this run's count, which may be 0 or -1, and returns the new count or an error. It creates the note. */
int each_notes_count(const struct each_notes *notes, uint32_t piece, int by);
/* Returns 0 or an error. */
int each_notes_give_up(const struct each_notes *notes, uint32_t piece);
/* Removes this run's note of a piece that is done, and all that the last listing has shown of it. */
void each_notes_remove(const struct each_notes *notes, uint32_t piece);

/* Begins this run anew. Its pieces still count as tried. */
void each_notes_restart_run(struct each_notes *notes);
/* Removes all plans and all notes that have expired, and then the directory if it is empty. */
void each_notes_tidy(const struct each_notes *notes);

/* Opens a file in the directory for writing, and creates both. Returns a descriptor, or prints why not. */
int each_notes_create(const struct each_notes *notes, const char *path);
/* Prints that `path` cannot be used, which a program cannot learn from the error. Returns the program's error. */
int each_notes_fail(const char *path, int rc);

#endif
