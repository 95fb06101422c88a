/* SPDX-License-Identifier: Apache-2.0 */
/* Internals of the simulated pool. crowd.c schedules the actors, which are in crowd_voter.c and crowd_jobs.c. */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_POOL_CROWD_CROWD_INTERNAL_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_POOL_CROWD_CROWD_INTERNAL_H

#include "lib/base/lease_times.h"
#include "tests/tools/paxshmd/pool/crowd/crowd.h"
#include "tools/paxshmd/agent.h"
#include "tools/paxshmd/disk/journal_format.h"

#define RENEWAL_NS (CROWD_LEASE_NS / LEASE_RENEWALS)
#define HEARTBEAT_NS (CROWD_LEASE_NS / 50)
#define ACTORS 1024u /* the most actors that the simulation schedules: the jobs and the voter */
#define VOTER (ACTORS - 1)

#define OPERATIONS(name, ...) static const enum file_operation name[] = { __VA_ARGS__, FILE_DONE }

void crowd_schedule(unsigned actor, uint64_t at_ns);
/* Returns whether this time has come. If not, it schedules the running actor to wake by then. */
bool crowd_has_come(uint64_t at_ns);
/* Starts the operations unless the call is in progress. Returns true once the last one has completed. */
bool crowd_has_returned(struct crowd_call *c, const enum file_operation *operations);

void crowd_append_journal(const struct journal_batch *b);
void crowd_voter_start(struct crowd_job *j);
void crowd_voter_end(void);
bool crowd_voter_advance(void); /* returns false when the voter has to wait */
bool crowd_reaches_voter(const struct crowd_job *j);
bool crowd_is_linked(const struct crowd_job *j);

void crowd_run_job(struct crowd_job *j);

#endif
