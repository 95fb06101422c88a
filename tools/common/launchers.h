/* SPDX-License-Identifier: Apache-2.0 */
/*
 * launchers: recognises programs such as srun, which start work elsewhere. That work keeps running when its launcher is
 * stopped or killed. So a command with a launcher cannot be paused, and its lock or name is not released before the
 * launcher has exited by itself.
 *
 * All pids are those of /proc. No function reads the memory of a process, so none can block.
 */
#ifndef PAXSHM_TOOLS_COMMON_LAUNCHERS_H
#define PAXSHM_TOOLS_COMMON_LAUNCHERS_H

#include <limits.h>
#include <stdint.h>
#include <sys/types.h>

/* A pattern for FNM_EXTMATCH. Open MPI's mpirun appears as orterun or prterun. */
#define MPI_LAUNCHERS "@(mpirun*|mpiexec*|[op]rterun)"
#define LAUNCHERS \
	"@(srun?(.*)|" MPI_LAUNCHERS "|@(ap|js|p)run|[rs]sh|blaunch|qrsh|pbsdsh|pbs_tmrsh|" \
	"flux?(-job)|docker|podman?(-*)|kubectl)"

/* Returns the path of the process's program, or "". Only that names a launcher that was started through a link. */
const char *launcher_program(pid_t pid, char ret[PATH_MAX]);
bool launcher_is(pid_t pid);
/* Returns whether the process or one of its descendants is a launcher. */
bool launcher_is_below(pid_t pid);

/* The launchers among some processes. Zeroed, there is none. */
struct launchers {
	bool has_any;
	bool has_srun, has_other; /* srun exits only after its tasks; the other kind may exit before them */
	uint64_t age_ms;          /* of the oldest */
};

/* Adds a process to the `struct launchers` if it is one. This is a children_visit_fn. */
void launchers_note(pid_t pid, void *launchers);

#endif
