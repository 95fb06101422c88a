/* SPDX-License-Identifier: Apache-2.0 */
/*
 * split_brain: hosts of one cluster whose configurations list different voters. Each list has majorities of its own, so
 * both could grant the same lock. Such hosts refuse each other's links, and of two sides that could both grant locks
 * one must stop:
 *
 *   - A side consists of those voters of a list that have this list themselves. Without a majority of it they grant no
 *     locks and stop no other side.
 *   - One host never stops several that grant locks: a faulty configuration is usually that of a single host.
 *   - Otherwise a side that has granted locks takes precedence over one that bootstraps, then the larger side,
 *     then the longer list, then the higher hash of the list, so both sides decide alike.
 *
 * A side that takes precedence but has granted no lock yet waits until the other one's leases have ended. A host that
 * bootstraps a cluster first tries to reach all other voters of its file, and gives its observers three seconds to
 * answer; if it is the only voter, it waits until hosts with another list have had time to connect.
 *
 * Pure: events and time come in, a verdict goes out.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_SPLIT_BRAIN_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_SPLIT_BRAIN_H

#include "net/wire.h"
#include "tools/paxshmd/agent.h"

#define RIVALS_MAX 16u

struct split_brain {
	struct cluster_settings ours; /* split_brain_decide() updates `agreed` and `serves` */
	uint16_t self;
	uint64_t agree, tried; /* one bit per voter of our list: it has the same list; a link to it has failed */
	uint64_t begun_ns, wait_until_ns, wait_ns;
	bool bootstrap, served, stopped;
	bool is_founded;            /* set by the caller: there is a cluster */
	unsigned observers_unheard; /* set by the caller: those of the file that have not answered yet */
	unsigned n;
	struct rival { /* a host with another list */
		uint16_t host;
		struct cluster_settings settings;
	} rival[RIVALS_MAX], winner; /* winner: with GRANTS_REFUSED, the one that takes precedence */
};

struct split_brain_past {
	bool bootstrap; /* this host may bootstrap the cluster, and no lock has been granted yet */
	bool served;    /* its cluster has granted locks: this host counts as a majority before any link is up */
	bool stopped;   /* an earlier agent had to stop granting locks */
};
void split_brain_start(struct split_brain *s, const struct cluster_settings *ours, uint16_t self,
		       struct split_brain_past past, uint64_t now_ns);

/* Adopts the new list of voters on which the cluster has agreed. */
void split_brain_set_voters(struct split_brain *s, const struct cluster_settings *ours);

void split_brain_link_up(struct split_brain *s, uint16_t host);
void split_brain_unreachable(struct split_brain *s, uint16_t host); /* a connection to it has failed */
void split_brain_link_refused(struct split_brain *s, uint16_t host, const struct cluster_settings *theirs);

/* Whether this host may grant locks now. *ret_again_ns: when to ask again, unless an event comes first. */
enum grants_paused split_brain_decide(struct split_brain *s, uint64_t now_ns, uint64_t *ret_again_ns);

#endif
