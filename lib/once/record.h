/* SPDX-License-Identifier: Apache-2.0 */
/*
 * record: says that an attempt is unfinished. The work may create its output itself, so that alone proves nothing.
 * The record lies in a directory above the output. The work may remove it with that directory, and a container may not
 * see it, so it has an empty copy in the pool, which all who share the lock see.
 *
 * In all functions, `file` is the output's resolved path.
 */
#ifndef PAXSHM_LIB_ONCE_RECORD_H
#define PAXSHM_LIB_ONCE_RECORD_H

#include <inttypes.h>

#include "lib/base/base.h"
#include "lib/once/entry.h"
#include "lib/once/stamp.h"

#define RECORD_PREFIX ".paxshm-unfinished-"
#define RECORD_NAME RECORD_PREFIX "%016" PRIx64

/* Returns the number in a record's name, from the output's path below the record. A copy takes the whole path. */
static inline uint64_t record_hash(const char *path)
{
	return hash_bytes(0, path, strlen(path));
}

/* This is where a function has found or created the record. */
struct record {
	char path[ENTRY_PATH_BYTES];
	dev_t device; /* of the output's nearest ancestor that exists */
};

/* This is the text of a record. That of earlier releases is empty, and so has neither. */
struct record_note {
	struct once_stamp stamp;
	bool lingers; /* The work has succeeded, and its background processes were still awaited. */
};

/* Returns 1 if the record or its copy exists, and otherwise 0 or an error. */
int record_exists(const char *file);

/* Returns 0 if the nearest existing directory above the file is writable, and otherwise the error of access(2). */
int record_check_directory(const char *file);

/* Returns the note of the record, or an empty one. */
struct record_note record_read(const char *file);
/* Replaces the note of an existing record, if it can. */
void record_write(const struct record *r, struct record_note note);

/* These return 0 or an error of open(2). The first creates the record unless it exists, and the second also its copy.
 * The third creates both anew, and is called while the output is absent. */
int record_ensure(struct record *r, const char *file, struct once_stamp stamp);
int record_ensure_both(struct record *r, const char *file, struct once_stamp stamp);
int record_renew(struct record *r, const char *file, struct once_stamp stamp);

/* Removes the record and all copies. Returns 1, 0 if neither existed, or an error of unlink(2). It then prints the
 * path, which a program cannot learn from the error. */
int record_remove(const struct record *r, const char *file);
/* The same for a record that an earlier attempt may have left. */
int record_find_and_remove(const char *file);

#endif
