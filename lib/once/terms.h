/* SPDX-License-Identifier: Apache-2.0 */
/* terms: the modes, states and endings of `once`, which all files of this folder and their callers share. */
#ifndef PAXSHM_LIB_ONCE_TERMS_H
#define PAXSHM_LIB_ONCE_TERMS_H

#include <errno.h>

#define ONCE_QUEUE "once:" /* The callers of one job queue at this prefix and the file's key. */
#define ONCE_MARKER ".paxshm-done"
#define ONCE_MARKER_ADVICE "name a file in it, remove it or, if it is complete, create " ONCE_MARKER " in it"
/* It names the command, because paxctl each with `true` would accept all other pieces, too. */
#define ONCE_ACCEPT_ADVICE "run paxctl once FILE -- true, with the same --input and --stamp"
#define ONCE_UNRECORDED 1
#define ONCE_UNFINISHED_INPUT (-ENODATA)

enum once_mode {
	ONCE_AFRESH, /* The output of an unfinished attempt is moved away. */
	ONCE_CLEAN,  /* The same holds, and the work must create the output. */
	ONCE_RESUME, /* That output stays if the attempt had the same stamp. */
	ONCE_ACCEPT, /* Any output stays, and gets the caller's stamp. */
};

enum once_state {
	ONCE_IS_DONE,
	ONCE_IS_MISSING,  /* There is no output, or only that of an unfinished attempt. */
	ONCE_IS_OUTDATED, /* The output is finished, but lacks the caller's stamp. */
};

enum once_ending {
	ONCE_SUCCEEDED,
	ONCE_FAILED,    /* The old output of a rebuild returns at once. */
	ONCE_ABANDONED, /* As after a kill, the next holder deals with the outputs. */
};

/* Describes an error about an input. */
static inline const char *once_input_problem(int rc)
{
	if (rc == -EINVAL)
		return "this input overlaps the output, or is neither a file nor a directory";
	if (rc == ONCE_UNFINISHED_INPUT)
		return "the work that makes this input has not finished";
	return rc == -ENOENT ? "this input does not exist" : "this input, or a part of it, cannot be read";
}

#endif
