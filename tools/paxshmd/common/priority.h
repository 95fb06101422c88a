/* SPDX-License-Identifier: Apache-2.0 */
/*
 * priority: how the agent gets a core on a busy host. The setting `priority` names the first of these to ask for; if it
 * is refused, the next follows.
 *
 *   realtime  SCHED_RR, priority 1: the agent runs as soon as it is woken, whatever else computes. A real-time process
 *             yields to no ordinary one. So before it polls for more work (io/spin.h), the agent becomes an
 *             ordinary process, until it has slept for a while. As such it may wait seconds for a core. Therefore
 *             a second thread, the rescuer, checks every PRIORITY_RESCUE_NS whether the agent waits more than it
 *             runs, and if so makes it real-time again.
 *   nice      nice -10. With the kernel's autogroup that counts only among processes of the agent's session.
 *   normal    the priority with which paxshmd was started
 *
 * The last two also ask for a short time slice (Linux 6.12 and newer, any user): the agent then gets a core sooner, but
 * no more CPU time.
 *
 * The state is static: a process has one agent.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_PRIORITY_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_PRIORITY_H

#include <stdint.h>

#include "tools/paxshmd/config/config.h"

#define PRIORITY_REALTIME_LEVEL 1 /* the lowest: below all other real-time processes */
#define PRIORITY_NICE_LEVEL (-10)
#define PRIORITY_SLICE_NS 100000ull /* the shortest that the kernel allows */
#define PRIORITY_RESCUE_NS 5000000ull

#define PRIORITY_LOWERED_TEXT \
	"this kernel has RT_GROUP_SCHED, so a real-time paxshmd would block the cpu controller of cgroup v2 for " \
	"Slurm and systemd: see Real-time priority and control groups in paxshmd(8)"

struct priority_answer {
	enum priority had;
	int error;        /* -errno of the first refusal; 0: none */
	bool short_slice; /* the kernel has granted the short time slice */
};

/* Asks for `wanted`, and falls back to the next lower priority if that is refused. The agent's thread must call it. */
struct priority_answer priority_ask(enum priority wanted);

/* Explains what a refusal means, and what to do; NULL: nothing was refused. */
const char *priority_advice(const struct priority_answer *answer);

/* Makes a real-time agent an ordinary process before it polls, and returns 0. If the agent starved the last time, other
 * processes need the cores; then it stays real-time, and the result is PRIORITY_RESCUE_NS. */
uint64_t priority_step_aside(void);

/* Called by the keeper before it starts an agent, which inherits this. With `realtime` the keeper is real-time too:
 * it must get a core to notice a dead or hanging agent, and it sleeps nearly all the time. Otherwise it has the
 * priority with which paxshmd was started. */
void priority_of_keeper(enum priority wanted);

#endif
