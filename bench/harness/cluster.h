/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster: the agents that paxbench measures. With --cluster it starts and stops its own through paxcluster, in the
 * shape that each case asks for. Otherwise it uses running agents: those that PAXCLUSTER_HOSTS and PAXSHM_SOCKET_n
 * name, or else the default agent.
 *
 * Started agents end with paxbench, however that ends: paxcluster runs only until a pipe from paxbench closes.
 */
#ifndef PAXSHM_BENCH_HARNESS_CLUSTER_H
#define PAXSHM_BENCH_HARNESS_CLUSTER_H

#include <sys/types.h>

#define BENCH_OBSERVERS 250u
#define BENCH_HOSTS (7 + BENCH_OBSERVERS)
#define BENCH_SOCKET 108u

struct bench_cluster {
	bool own;
	unsigned voters, observers; /* set only if paxbench started the cluster */
	char settings[256];
	const char *space;                      /* the space of the workers' sessions; NULL: the default */
	unsigned n;                             /* the number of hosts whose agents paxbench can reach */
	char socket[BENCH_HOSTS][BENCH_SOCKET]; /* "" means the default socket */
	pid_t keeper[BENCH_HOSTS];              /* the keepers' pids, if paxbench started them */
	int place[BENCH_HOSTS];                 /* with --pin: 1 + each host's core; else 0 */
	pid_t pid;                              /* the pid of paxcluster, or 0 */
	int hold;                               /* the pipe that keeps paxcluster running */
};

/* Finds the running agents. Returns 0, or prints an error and returns -errno if one does not answer. */
int bench_cluster_find(struct bench_cluster *c);

/* Starts agents with `settings` ("key=value key=value"). Unless `fresh` is set, it keeps a cluster that was started
 * with the same shape and settings. Returns 0, or prints an error and returns -errno. */
int bench_cluster_start(struct bench_cluster *c, unsigned voters, unsigned observers, const char *settings, bool fresh);
void bench_cluster_stop(struct bench_cluster *c); /* leaves agents alone that paxbench did not start */

/* Returns whether `agent` is the agent of host i in a cluster that paxbench started. */
bool bench_cluster_owns(const struct bench_cluster *c, unsigned i, pid_t agent);

/* Kills the agent of host i, and optionally its keeper. Returns false if paxbench did not start them. */
bool bench_cluster_kill(const struct bench_cluster *c, unsigned i, pid_t agent, bool keeper_too);

/* For --pin: puts the leader's host on the first core, and distributes the other hosts over the cores. A consensus
 * round then crosses cores, as it would cross hosts. With c->space, it pins that space's agents. */
void bench_cluster_pin(struct bench_cluster *c);

/* Unpins the keepers, so that new agents start with all cores. An agent that starts with one core never polls. */
void bench_cluster_unpin_keepers(const struct bench_cluster *c);

#endif
