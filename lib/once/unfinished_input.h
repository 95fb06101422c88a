/* SPDX-License-Identifier: Apache-2.0 */
/* unfinished_input: refuses an input that is or contains the output of an unfinished attempt, unless the caller is a
 * part of that attempt. */
#ifndef PAXSHM_LIB_ONCE_UNFINISHED_INPUT_H
#define PAXSHM_LIB_ONCE_UNFINISHED_INPUT_H

#include "lib/once/inputs.h"

/* Returns 0, or an error with in->culprit: ONCE_UNFINISHED_INPUT, or one of stat(2). `s` has the locks of files.
 * Call it after inputs_stamp(). An attempt that begins or ends later changes that stamp, so the work then fails. */
int unfinished_input_check(struct inputs *in, paxshm_session *s);

#endif
