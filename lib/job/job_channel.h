/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_channel: what `paxshmd --job` reads and writes. Its coordinator is `paxctl job`, or the library.
 *
 * The channel is the agent's standard input and output, so it passes through srun and ssh, and the key is in no file
 * and on no command line. It carries lines of text, whose words are separated by one space.
 *
 * First the coordinator sends the same settings to all agents. Paths, which may contain spaces, fill the rest of a
 * line:
 *
 *     paxshm-job 1        the version of this channel
 *     cluster NAME        "job-ID-RANDOM", or "job-RANDOM" outside a batch job; not with `join`
 *     key HEX             64 digits; not with `join`
 *     join PATH           the folder of a `paxctl serve`, whose cluster the agents join as observers
 *     shared NAME         from paxshm_join(): other processes may use this agent, see below
 *     folder PATH         "/tmp/" JOB_FOLDER_PREFIX "UID-RANDOM": each agent creates it, and JOB_SOCKET in it
 *     nodes N
 *     locks N             optional, as are the next three
 *     interface NAME
 *     ports FIRST-LAST
 *     report              the agents keep statistics
 *     start
 *
 * Then come rounds. In each, every agent writes one line, "paxshm KIND NODE ...". The coordinator collects the lines of
 * all nodes, and sends all of them to every agent, in the same order. So each agent computes the same plan, and the
 * coordinator needs to know only these kinds, which it does not send on:
 *
 *     paxshm ready NODE [not-alone]             the last round: programs can take locks on this node. The word says
 *                                               that the job has another agent here, which shares no locks with this
 *     paxshm failed NODE TEXT                   at any time; TEXT says what to do. The agent then ends
 *     paxshm acquires NODE COUNT WAIT_NS        after `end`, with `report`: the node's sums,
 *     paxshm key NODE COUNT HEX                 and its busiest keys
 *     paxshm ended NODE                         the folder is removed
 *
 * paxctl's own wrapper writes "paxshm arrived NODE" before it starts an agent. Other output comes from the launcher or
 * a login script. An agent logs to standard error.
 *
 * The coordinator sends "end" when the job's command has ended, or to give up the start. If the channel is closed
 * without that, or after SIGTERM, the agents serve until the job's programs have ended on all nodes.
 *
 * With `shared`, the agent listens at that name (job_sharing.h), or ends at once if another agent does. Each process that
 * connects reads one line, "paxshm ready NODE SOCKET" or "paxshm failed NODE TEXT". The agent serves at least until all of
 * them have hung up.
 */
#ifndef PAXSHM_LIB_JOB_JOB_CHANNEL_H
#define PAXSHM_LIB_JOB_JOB_CHANNEL_H

#define JOB_CHANNEL_GREETING "paxshm-job 1"
#define JOB_CHANNEL_PREFIX "paxshm " /* of an agent's lines */
#define JOB_NOT_ALONE "not-alone"
#define JOB_LINE_MAX 1024u /* bytes, with the newline */
#define JOB_NODES_MAX 1023u
#define JOB_KEY_BYTES 32u
#define JOB_SHARING_NAME_BYTES 64u
#define JOB_CLUSTER_PREFIX "job-"
#define SERVE_CLUSTER_PREFIX "serve-" /* of a cluster that jobs join */
#define JOB_FOLDER_PREFIX "paxshm-job-"
#define JOB_SOCKET "agent.sock"

#endif
