/* SPDX-License-Identifier: Apache-2.0 */
/* output: which file an output is, whether it is finished, and which stamp it has. Looking needs no lock. */
#ifndef PAXSHM_LIB_ONCE_OUTPUT_H
#define PAXSHM_LIB_ONCE_OUTPUT_H

#include "lib/once/entry.h"
#include "lib/once/stamp.h"
#include "lib/once/terms.h"

struct output {
	char path[PATH_MAX];     /* It is resolved, so that it means the same file after a chdir(). */
	char given[PATH_MAX];    /* This is the path that output_resolve() got, which may be a link. */
	char link[PATH_MAX];     /* This link was followed to `path`; "" if the output was named itself. */
	struct stat seen;        /* The file was so before its directories were refreshed; zeros if it was absent. */
	struct once_stamp stamp; /* The finished output has this stamp, after a look that has wanted one. */
};

/* Returns as path_resolve_now(). -EISDIR: only a directory can have this path, such as "done/" or "done/.". */
int output_resolve(struct output *o, const char *path);
/* Resolves the path anew, and renews what an NFS client knows of it, because another holder may have changed it. */
int output_refresh(struct output *o);

/* Returns as paxshm_once_look(), as of the last call above. Without a stamp, any finished output is done. */
int output_look(struct output *o, struct once_stamp wanted);

/* Marks the existing output, if it is a directory, and gives it a stamp. Returns 0 or -errno. */
int output_mark(const struct output *o, struct once_stamp stamp);

#endif
