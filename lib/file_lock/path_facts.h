/* SPDX-License-Identifier: Apache-2.0 */
/*
 * path_facts: what this process has found out about paths in the present period (file_exclusion.h). It spares a new
 * handle the system calls that an earlier one has made. A fact may be forgotten at any time.
 *
 * Used by: file_exclusion.c and file_sequence.c, in any thread.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_PATH_FACTS_H
#define PAXSHM_LIB_FILE_LOCK_PATH_FACTS_H

#include <stdint.h>

enum path_fact {
	PATH_IS_RESOLVED,
	PATH_HAS_NO_OTHER_LINK,
};

void path_facts_add(enum path_fact fact, const char *path, uint64_t period);
bool path_facts_have(enum path_fact fact, const char *path, uint64_t period);

#endif
