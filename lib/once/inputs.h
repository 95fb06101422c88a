/* SPDX-License-Identifier: Apache-2.0 */
/* inputs: the files and the text from which an output is made, and the computation of their stamp. */
#ifndef PAXSHM_LIB_ONCE_INPUTS_H
#define PAXSHM_LIB_ONCE_INPUTS_H

#include <time.h>

#include "lib/once/stamp.h"
#include "lib/paxshm.h"

struct inputs {
	char **paths; /* They are absolute, but not resolved, because a link may get another target. */
	unsigned n_paths;
	struct once_stamp of_text;
	/* inputs_stamp() sets these. */
	const char *culprit;    /* This path has caused its error. */
	struct timespec newest; /* No file was modified later. */
	char *unfinished;       /* unfinished_input_check() allocates this for `culprit`. */
};

/* `from` may be NULL. Returns 0, -EINVAL, -ENOMEM or an error of getcwd(3). Release `in` after an error, too. */
int inputs_init(struct inputs *in, const struct paxshm_inputs *from);
void inputs_release(struct inputs *in);

/* Calls `visit` with the absolute `path`, and with each entry below it that counts for a stamp. Returns 0, the first
 * error of `visit`, or one of opendir(3). */
typedef int inputs_visitor(const char *path, void *context);
int inputs_walk(const char *path, inputs_visitor *visit, void *context);

/* Computes the stamp as of now. Returns 0, an error of stat(2) or opendir(3), or -EINVAL if an input overlaps the
 * resolved path `output`, or is neither a file nor a directory. */
int inputs_stamp(struct inputs *in, const char *output, struct once_stamp *ret);

/* Waits until any further write to an input would change the stamp that was last computed. */
void inputs_await_tick(const struct inputs *in);

#endif
