/* SPDX-License-Identifier: Apache-2.0 */
/* stamp: a hash of all that an output is made from, and its form in files (docs/dev/protocol.md). */
#ifndef PAXSHM_LIB_ONCE_STAMP_H
#define PAXSHM_LIB_ONCE_STAMP_H

#include <stdint.h>

#define STAMP_TEXT_BYTES 64 /* of a stamp's line and one further, short line */

/* A zeroed one means that there is no stamp. */
struct once_stamp {
	bool is_set;
	uint64_t hash;
};

static inline bool stamp_equals(struct once_stamp a, struct once_stamp b)
{
	return a.is_set == b.is_set && a.hash == b.hash;
}

/* Stores the stamp's line, if there is a stamp, and then `rest`. Returns `ret`. */
const char *stamp_format(struct once_stamp stamp, const char *rest, char ret[STAMP_TEXT_BYTES]);

/* Returns the stamp with which a file begins, and stores the text after it. An unreadable file has neither. */
struct once_stamp stamp_read(const char *path, char ret_rest[STAMP_TEXT_BYTES]);

#endif
