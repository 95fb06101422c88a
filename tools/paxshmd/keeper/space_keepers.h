/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_keepers: the spaces that run on this host, as the site's keeper knows them. Each has a keeper of its own, a
 * child of the site's, which keeps the space's agent like any other:
 *
 *     site's keeper --+-- site's agent ------------- channel: new connections ---+
 *                     +-- paxshmd --space NAME --+-- the space's agent <---------+
 *
 * The site's agent decides which spaces start (io/spaces/space_start.h). Spaces that have a voter's files start at
 * once. A space's keeper that fails is started again; one that exits with status 0 has ended its space on this host.
 *
 * Under systemd each space has a store of its own (fdstore.h), which goes into the site's store at an orderly stop.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_SPACE_KEEPERS_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_SPACE_KEEPERS_H

#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/keeper/agent_process.h"
#include "tools/paxshmd/keeper/fdstore.h"

struct space_keeper {
	uint64_t space; /* 0: the entry is free */
	uint32_t locks; /* what the space was founded with */
	bool founds;
	bool is_closed; /* by a reload: it has been told to stop, and the site's agent does not know it */
	struct agent_process process;
	int channel[2];       /* the site's end, and the space's */
	struct fdstore store; /* it stays with the entry */
	uint64_t start_at_ns, started_ns, pause_ns;
};

struct space_keepers {
	const struct config *site;
	struct space_keeper at[SPACES_MAX];
	unsigned high; /* entries from here on were never used */
	int epoll_fd;  /* readable when a keeper has ended; -1: none was started yet */
	bool has_stores;
	uint64_t start_at_ns; /* no keeper is started before */
};

void space_keepers_init(struct space_keepers *s, const struct config *site);

/* Takes an IPC_SPACE_STORE that the previous keeper left, with its two descriptors. */
void space_keepers_restore(struct space_keepers *s, const struct ipc_message *m, const int fds[2]);
/* Gives each future space a store. Only a privileged process can make one large enough. */
void space_keepers_make_stores(struct space_keepers *s);

/* At the start and after a reload, while the site has no agent: passes the configuration on, stops spaces that are
 * closed, and adds those that have files. 0; or -errno, explained in why[CONFIG_WHY]. */
int space_keepers_configure(struct space_keepers *s, char *why);

/* `agent`: the socket to the site's agent; -1: there is none. */
int space_keepers_send(const struct space_keepers *s, int agent); /* to a new agent; 0 or -errno */
/* Takes IPC_SPACE_WANTED, with its two descriptors. */
void space_keepers_wanted(struct space_keepers *s, const struct ipc_message *m, const int fds[2], int agent);
/* Reaps keepers that have ended, and starts one from `file` if that is due. Returns when to be called next. */
uint64_t space_keepers_tick(struct space_keepers *s, const char *file, int agent, uint64_t now_ns);

/* Tells all to stop; waits until they have. Then, if `store` is not NULL, adds what they have left to it. */
void space_keepers_stop(struct space_keepers *s);
void space_keepers_wait(struct space_keepers *s, struct fdstore *store);

#endif
