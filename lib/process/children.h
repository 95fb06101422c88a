/* SPDX-License-Identifier: Apache-2.0 */
/* children: finds the children of a process in /proc, and signals those of this process. */
#ifndef PAXSHM_LIB_PROCESS_CHILDREN_H
#define PAXSHM_LIB_PROCESS_CHILDREN_H

#include <sys/types.h>

typedef void children_visit_fn(pid_t child, void *context);

/* Calls `visit` for each child of `parent`, also for one that has ended and is not yet reaped. Both pids are those of
 * /proc (proc_pids.h); 0 has no children. A child may be missed if `parent` reaps another one at that moment. */
void children_visit(pid_t parent, children_visit_fn *visit, void *context);

/* Signals each child of this process. A child keeps its pid until it is reaped, so no other process can be hit. */
void children_signal(int sig);

/* Returns the pid for kill(2) of a descendant that /proc shows as `in_proc`, or 0 if it is gone. */
pid_t descendant_pid(pid_t in_proc);
void descendant_signal(pid_t in_proc, int sig);
/* Returns the pid that /proc shows for a process of this PID namespace, or 0. Slow if the two pids differ. */
pid_t proc_pid_of(pid_t pid);

#endif
