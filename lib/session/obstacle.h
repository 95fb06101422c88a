/* SPDX-License-Identifier: Apache-2.0 */
/* obstacle: explains why a session gets no locks, for the callers that know which session has failed. */
#ifndef PAXSHM_LIB_SESSION_OBSTACLE_H
#define PAXSHM_LIB_SESSION_OBSTACLE_H

#include "lib/paxshm.h"

/* As paxshm_obstacle(), but ignores the second session of files.h. */
const char *obstacle_of_session(paxshm_session *s);

#endif
