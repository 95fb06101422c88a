/* SPDX-License-Identifier: Apache-2.0 */
/*
 * attempt: what the holder of an output's lock does to the files before and after the work. README.md explains why the
 * holder may be killed between any two steps.
 */
#ifndef PAXSHM_LIB_ONCE_ATTEMPT_H
#define PAXSHM_LIB_ONCE_ATTEMPT_H

#include "lib/once/inputs.h"
#include "lib/once/output.h"
#include "lib/once/record.h"

struct attempt {
	/* The caller sets these, and -1 in `watch`. */
	enum once_mode mode;
	struct output output;
	struct inputs inputs;

	struct once_stamp stamp; /* The inputs had this stamp at the last look. */

	/* attempt_survey() sets these. */
	bool has_output; /* The output exists, perhaps as a dangling link. */
	bool has_store;
	char old[ENTRY_PATH_BYTES]; /* The finished output waits here during its rebuild; "" if there is none. */

	/* attempt_begin() sets these. */
	struct record record;
	char partial[ENTRY_PATH_BYTES]; /* It has moved the output of an earlier attempt here; "" if it has not. */
	struct once_stamp partial_stamp;
	int watch; /* from file_system_watch(), or -1 */

	bool is_synced;
	int sync_error;
	bool has_made_marker; /* The work has succeeded without creating the output. */
};

/* Returns as paxshm_once_look(), as of the last time that the output was resolved. */
int attempt_look(struct attempt *a);
/* Looks again, because the previous holder may have done the work. */
int attempt_look_again(struct attempt *a);

/* Finds what earlier attempts have left. Returns whether attempt_begin() may move an output. */
bool attempt_survey(struct attempt *a);

/* `state` is the result of a look under the lock. Returns 1 with a record, 0 if no work is needed after all, an error
 * of open(2) or of a look, or -ENOTEMPTY after a message. */
int attempt_begin(struct attempt *a, enum once_state state);

/* These work as paxshm_once_sync() and paxshm_once_conclude(). */
void attempt_sync(struct attempt *a);
int attempt_conclude(struct attempt *a, enum once_ending ending);

#endif
