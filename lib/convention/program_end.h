/* SPDX-License-Identifier: Apache-2.0 */
/* program_end: how paxctl and Python tell the user why a named program has ended, and where its output is. */
#ifndef PAXSHM_LIB_CONVENTION_PROGRAM_END_H
#define PAXSHM_LIB_CONVENTION_PROGRAM_END_H

#include "lib/paxshm.h"

#define REASON_SIGNAL 256 /* see `reason` in struct paxshm_name_info */
#define REASON_TEXT 128
#define OUTPUT_PATH_MAX 320
#define FAILURE_TEXT (OUTPUT_PATH_MAX + REASON_TEXT + 192)

/* Fills `out` with /tmp/paxshm-UID/[SPACE@]CLUSTER.HOST.NAME.out for this process's user, and returns it. */
char *output_path(const struct paxshm_status *st, const void *key, size_t len, char out[OUTPUT_PATH_MAX]);

/* Fills `out` with why a program does not run, such as "exit status 1", and returns it. */
char *reason_text(int32_t reason, char out[REASON_TEXT]);

/* Explains the error that a message to the name has just returned, if its program is the cause: where that has run, and
 * where its output is. Returns false if there is nothing to add to paxshm_strerror(). */
bool program_failure_text(paxshm_session *s, const struct paxshm_name *n, int rc, char out[FAILURE_TEXT]);

#endif
