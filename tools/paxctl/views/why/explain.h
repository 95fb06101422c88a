/* SPDX-License-Identifier: Apache-2.0 */
/*
 * explain: what `why` says of locks and names alike: what a process does, since when, what to do about it, and who
 * waits.
 *
 * Used by: why.c, why_name.c, holder_notice.c, holder.c and ls.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_WHY_EXPLAIN_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_WHY_EXPLAIN_H

#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_process.h"

#define ADVICE_TEXT (ESCAPED_MAX + 256)
#define OLD_NEWS "no quorum: nothing is granted, and this answer may be out of date: paxctl status"

/* Returns the state of a process of this host: R, S, D, T or t, as in /proc/PID/stat; 0 if it is unknown or has
 * exited. */
char who_state(const struct paxshm_status *status, const struct paxshm_who *who);
#define STATE_UNSEEN '?' /* this process is in a container, and its /proc has other pids */
#define STATE_FROZEN 'F' /* its control group is frozen */

/* Fills in a missing job id from the host's label. In a pool each host is one job, so this
 * works even if the host does not answer or no process is known. */
void add_job_of_host(paxshm_session *s, const struct paxshm_who *who, struct paxshm_job *job);

/* Returns the length of the machine's name within a host's name. In a pool, each job's agent is a host named
 * NODE+ID. */
int node_length(const char *host);

/* Writes advice on the process that holds a `what` ("lock" or "name"). If `here` is set, it runs on this host and
 * `state` is its who_state(). */
void advise_on(const struct paxshm_who *who, const char *what, bool here, char state, char out[ADVICE_TEXT]);
/* For a KEY that has no holder: suggests --file on standard error if the lock of the file named KEY is held. */
void hint_at_file(paxshm_session *s, const struct common *common);

void print_process(const struct paxshm_who *who); /* "pid 4711 (sort)" */
void print_for(uint64_t since_ns, uint64_t now_ns);
/* Prints one line for each of the first twenty holders or waiters. `self` is the id of this host. */
void print_processes(const char *do_what, const struct people *people, uint32_t self, uint64_t now_ns);

#endif
