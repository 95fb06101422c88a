/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster: agents on this machine, all of them in one directory:
 *
 *   DIR/paxcluster      what kind of cluster this is; a directory without it is none of ours
 *   DIR/cluster.conf    the configuration that all hosts share
 *   DIR/key             the key that seals their links
 *   DIR/N/agent.sock    of host N (1, 2, …), named hostN
 *   DIR/N/state, log    its state directory, what its agent and keeper said
 *   DIR/N/keeper        pid and start time of its keeper
 *
 * Every command finds the cluster by this directory alone.
 *
 * Used by: the files of this directory.
 */
#ifndef PAXSHM_TOOLS_PAXCLUSTER_CLUSTER_H
#define PAXSHM_TOOLS_PAXCLUSTER_CLUSTER_H

#include <signal.h>
#include <stdbool.h>

#include "lib/paxshm.h"
#include "tools/paxcluster/process.h"

#define CLUSTER_HOSTS 257
#define CLUSTER_NETNS_HOSTS 254 /* the addresses of their network */
#define CLUSTER_SPACES 1000
#define CLUSTER_PATH 256
#define CLUSTER_TAG 32

struct cluster {
	char dir[CLUSTER_PATH]; /* absolute */
	char tag[CLUSTER_TAG];  /* of the names of its network namespaces */
	unsigned voters, observers;
	bool netns;
	/* Not stored: */
	bool plain;       /* links are not encrypted */
	unsigned spaces;  /* so many at most; if there are any, other users may reach the sockets */
	bool die_with_us; /* keepers end when this process does */
};

static inline unsigned cluster_size(const struct cluster *c)
{
	return c->voters + c->observers;
}

/* "DIR/N/name" in one of a few buffers in turn; N 0: "DIR/name". */
const char *cluster_path(const struct cluster *c, unsigned n, const char *name);

/* Makes the directory (dir "": a new one under TMPDIR), its namespaces and its configuration; starts nothing.
 * `settings`: "key=value", or whole entries with braces. 0, or -errno after saying why; then nothing is left. */
int cluster_make(struct cluster *c, const char *const *settings, unsigned n_settings);
/* Reads DIR/paxcluster. 0, or -errno after saying why. */
int cluster_load(struct cluster *c, const char *dir);
/* Takes its network namespaces away, and leaves the directory. */
void cluster_unplug(const struct cluster *c);
/* Takes directory and namespaces away. Everything that ran there must have ended. */
void cluster_remove(const struct cluster *c);

struct process cluster_keeper(const struct cluster *c, unsigned n);
/* The site's agent: a child of the keeper, as the keepers of spaces are. */
struct process cluster_agent(const struct cluster *c, unsigned n);

/* Starts the keeper of host n. 0, or -errno after saying why. */
int host_start(const struct cluster *c, unsigned n, bool bootstrap);
/* Ends a keeper and its agent: SIGTERM, and SIGKILL after a while. */
void host_stop(const struct cluster *c, unsigned n);
/* SIGKILL to the agent, or to the keeper, after which the agent ends too. False: there was none. */
bool host_kill(const struct cluster *c, unsigned n, bool keeper);
/* False: no agent answers. `ret` as paxshm_status() fills it. */
bool host_status(const struct cluster *c, unsigned n, struct paxshm_status *ret);

/* Set by SIGINT, SIGTERM and SIGHUP. Each wait then ends, and its caller cleans up. */
extern volatile sig_atomic_t cluster_interrupted;

/* Waits until every host has a quorum, and a while for its starter. Returns false if it was interrupted; or if a host
 * has ended or the time is over, after printing the end of that host's log. */
bool cluster_wait(const struct cluster *c, unsigned timeout_ms);
void cluster_stop(const struct cluster *c);

#endif
