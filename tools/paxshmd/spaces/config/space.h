/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space: what a site's configuration says of its spaces: which there are, whom each admits, and the configuration of
 * the keeper and agent that serve one.
 *
 * Processes and hosts name a space by its id, which follows from its name alone. Id 0 is the site's own cluster.
 *
 * Pure.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_CONFIG_SPACE_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_CONFIG_SPACE_H

#include <sys/types.h>

#include "tools/paxshmd/config/config.h"

#define SPACE_DIRECTORY "spaces"    /* in the state directory */
#define SPACE_NO_ID UINT32_MAX      /* in place of a uid or gid */
#define SPACE_UNRESOLVED UINT64_MAX /* in place of an id: this host does not know the user of that name */

#define SPACE_DEFAULTS ((struct config_space){ .uid = SPACE_NO_ID, .gid = SPACE_NO_ID, .locks = 4096, .sessions = 512 })

/* ---- ids and names ---- */

uint64_t space_of_user(uint32_t uid);
uint32_t space_uid(uint64_t space); /* SPACE_NO_ID: it is no user's space */
bool space_is_of_group(uint64_t space);

/* For "user-UID" and for a group's name, whether or not the site has that space. 0: no space can have this name. */
uint64_t space_id(const char *name);
const char *space_user_name(const char *name); /* the NAME of "user-NAME", unless that is a number; else NULL */
const char *space_name(const struct config *c, uint64_t space, char ret[NAME_BYTES]); /* returns ret */

/* Returns the entry that applies to a space, or NULL. If several entries name one user, an entry that closes the space
 * wins. */
const struct config_space *space_entry(const struct config *c, uint64_t space);
struct config_space space_settings(const struct config *c, uint64_t space); /* that entry, or the defaults */
bool space_is_open(const struct config *c, uint64_t space);
/* Returns the size that an entry asks for. A size that is too large for any agent does not invalidate the
 * configuration; it only keeps that space from starting. */
struct config_size space_entry_size(const struct config_space *entry);

/* Returns the cluster id with which this process's links begin. It depends on default_space, so that hosts that differ
 * in that setting cannot connect: they would grant the same key of the same user in two clusters. */
uint64_t space_cluster_id(const struct config *c);
/* Returns the space of this site that has this cluster id, or 0 if there is none. */
uint64_t space_of_cluster_id(const struct config *site, uint64_t cluster_id);

/* ---- who may enter ---- */

struct space_caller { /* as the kernel reports it */
	uint32_t uid, gid;
	const gid_t *groups;
	unsigned n_groups;
	bool is_administrator; /* root, or the agent's own account, which has the key */
};

bool space_admits(const struct config *c, uint64_t space, const struct space_caller *caller);
uint64_t space_default(const struct config *c, const struct space_caller *caller);

/* Finds the space that a greeting names, after any user's name in it was replaced by the uid. Returns 0, or -errno,
 * explained in why[CONFIG_WHY], if there is no such space or the caller may not enter it. */
int space_choose(const struct config *c, const struct space_caller *caller, const char *name, uint64_t *ret, char *why);

/* ---- the processes of a space ---- */

/* Whether the site's paths leave room for those of its spaces. 0; or -errno, explained in why[CONFIG_WHY]. */
int space_check_paths(const struct config *site, char *why);

/* Derives a space's configuration from the site's. Nothing listens at ret->socket: it only names the lock file. `ret`
 * borrows its entry from `site`. */
void space_configure(struct config *ret, const struct config *site, uint64_t space);

/* Copies `claims` and `sessions` from `now` to `next`, because a running space keeps the capacities of its agent state.
 * An entry often applies to many users, so changing it must neither end their sessions nor block the reload. Does
 * nothing for a site. */
void space_keep_capacities(struct config *next, const struct config *now);
/* Call this after space_keep_capacities(). Returns true if the reload has changed a capacity that the space keeps;
 * why[CONFIG_WHY] then says how to apply it. */
bool space_explain_kept(const struct config *next, const struct config *now, char *why);

#endif
