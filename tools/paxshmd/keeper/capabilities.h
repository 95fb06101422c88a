/* SPDX-License-Identifier: Apache-2.0 */
/*
 * capabilities: the packaged service runs under an account of its own (tools/packaging/service). Its keeper starts with
 * four capabilities, and gives them up before it starts an agent:
 *
 *   CAP_NET_ADMIN    gives the fdstore room for all sessions, whatever net.core.wmem_max says
 *   CAP_CHOWN        takes over the agent state that a paxshmd of root has stored
 *   CAP_SYS_PTRACE   is kept if /proc hides the processes of other users (hidepid=): the agent identifies them there
 *   CAP_KILL         is effective only in the fence. Keepers reserve it for their next fence; agents do not get it
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_CAPABILITIES_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_CAPABILITIES_H

/* Gives these capabilities up and keeps all others. Does nothing for root. Returns 0 or -errno. */
int capabilities_drop(void);

/* Sets whether the programs that this process executes get CAP_KILL. The keeper of a space needs it for its fence. */
void capabilities_pass_kill(bool passes);
/* Makes CAP_KILL effective, if this process has it. */
void capabilities_use_kill(void);

#endif
