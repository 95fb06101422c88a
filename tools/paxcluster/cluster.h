/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster: agents on this machine, all of them in one directory:
 *
 *   DIR/paxcluster      what kind of cluster this is; a directory without it is none of ours
 *   DIR/cluster.conf    the configuration that all hosts share
 *   DIR/key             the key that encrypts their links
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

#include "lib/paxshm.h"
#include "tools/paxcluster/process.h"

#define CLUSTER_HOSTS 257
#define CLUSTER_NETNS_HOSTS 254 /* as many as their /24 network has addresses */
#define CLUSTER_SPACES 1000
#define CLUSTER_PATH 256
#define CLUSTER_TAG 32

struct cluster {
	char dir[CLUSTER_PATH]; /* absolute */
	char tag[CLUSTER_TAG];  /* the prefix of the names of its network namespaces */
	unsigned voters, observers;
	bool netns;
	/* The fields below are not saved in DIR/paxcluster. */
	bool plain;       /* links are not encrypted */
	unsigned spaces;  /* the limit on spaces; unless it is 0, other users may reach the sockets */
	bool die_with_us; /* keepers end when this process does */
};

static inline unsigned cluster_size(const struct cluster *c)
{
	return c->voters + c->observers;
}

/* Returns "DIR/N/name", or "DIR/name" if n is 0. The result is in one of four static buffers, which are used in
 * turn. */
const char *cluster_path(const struct cluster *c, unsigned n, const char *name);

/* Creates the directory (a new one under TMPDIR if c->dir is ""), the namespaces and the configuration, but starts
 * nothing. Each setting is "key=value", or a whole entry with braces. Returns 0, or -errno after printing the error and
 * removing all that it created. */
int cluster_make(struct cluster *c, const char *const *settings, unsigned n_settings);
/* Reads DIR/paxcluster. 0, or -errno after saying why. */
int cluster_load(struct cluster *c, const char *dir);
/* Removes the cluster's network namespaces, and keeps its directory. */
void cluster_unplug(const struct cluster *c);
/* Removes the directory and the namespaces. All processes of the cluster must have exited. */
void cluster_remove(const struct cluster *c);

struct process cluster_keeper(const struct cluster *c, unsigned n);
/* Returns the site's agent on host n. It is a child of the keeper, as the keepers of spaces are. */
struct process cluster_agent(const struct cluster *c, unsigned n);

/* Starts the keeper of host n. 0, or -errno after saying why. */
int host_start(const struct cluster *c, unsigned n, bool bootstrap);
/* Ends a keeper and its agent: SIGTERM, and SIGKILL after a while. */
void host_stop(const struct cluster *c, unsigned n);
/* Sends SIGKILL to the agent or, with `keeper`, to the keeper, whose agent then exits too. Returns false if that
 * process did not exist. */
bool host_kill(const struct cluster *c, unsigned n, bool keeper);
/* Fills `ret` as paxshm_status() does. Returns false if no agent answers. */
bool host_status(const struct cluster *c, unsigned n, struct paxshm_status *ret);

/* Set by SIGINT, SIGTERM and SIGHUP. Each wait then ends, and its caller cleans up. */
extern volatile sig_atomic_t cluster_interrupted;

/* Waits until every host has a quorum, and a while for its starter. Returns false if it was interrupted; or if a host
 * has ended or the time is over, after printing the end of that host's log. */
bool cluster_wait(const struct cluster *c, unsigned timeout_ms);
void cluster_stop(const struct cluster *c);

#endif
