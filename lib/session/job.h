/* SPDX-License-Identifier: Apache-2.0 */
/* job: tells the agent the batch job and the rank of a session; paxshm_job() asks for those of any process. */
#ifndef PAXSHM_LIB_SESSION_JOB_H
#define PAXSHM_LIB_SESSION_JOB_H

#include "lib/session/session.h"

/* Sends the job and rank that the environment names, and waits for no answer. `rank` is used if the environment names
 * none; pass -1 for no rank. Sends nothing outside a job, or to an agent that does not offer the request. */
void job_tell(struct paxshm_session *s, int32_t rank);

#endif
