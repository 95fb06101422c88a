/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_names: the users and groups that the entries of spaces give by name. Each host resolves them itself.
 *
 * A directory service may hang, and one that is down often answers like one that does not know the name. So a child
 * process asks, an unresolved name is never an error, and the keeper tries again. Until then the entry of such a user
 * has no effect, and the space of such a group admits only the administrator.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_CONFIG_CONFIG_NAMES_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_CONFIG_CONFIG_NAMES_H

#include <sys/types.h>

#include "tools/paxshmd/config/config.h"

/* Resolves what can be resolved within a few seconds. */
void config_names_resolve(struct config *c);

/* For a reload: a name that `next` could not resolve keeps the number that it has in `now`. */
void config_names_remember(struct config *next, const struct config *now);

/* Returns true if an entry's user or group name deserves a warning, which it writes to why[CONFIG_WHY] with the
 * remedy. */
bool config_names_explain(const struct config *c, const struct config_space *entry, char *why);

/* ---- the keeper's further attempts ---- */

struct config_names {         /* all zero: nothing to do */
	pid_t child;          /* 0: none is asking */
	uint32_t *ids, n_ids; /* shared with the child: one for each entry */
	uint64_t due_ns;      /* of the next attempt, or of the end of this one */
	uint64_t pause_ns;    /* between attempts; 0: no name is unresolved */
};

/* For each configuration that comes into force: logs its unresolved names, and begins to try them again. */
void config_names_watch(struct config_names *names, const struct config *c, uint64_t now_ns);

/* Retries unresolved names without waiting; call it about once a second. Returns true if more names of `c` were
 * resolved. *ret is then a copy of `c` with their ids, which the caller releases. */
bool config_names_tick(struct config_names *names, const struct config *c, uint64_t now_ns, struct config *ret);

void config_names_release(struct config_names *names);

#endif
