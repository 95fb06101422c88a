/* SPDX-License-Identifier: Apache-2.0 */
/* status_health: the start of `paxctl status`, which says whether all is well. */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_HEALTH_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_HEALTH_H

#include "lib/paxshm.h"

/* What can be wrong. All fields are false on a healthy host. */
struct health {
	bool refused, no_quorum, obstacle, no_lease;
	bool cannot_write, partly_full, config_not_in_force, unlike_voters;
	bool voter_down, voter_without_vote, no_era_file, voters_change, space_unsettled;
	bool space_absent; /* not a fault, but there is no evidence that locks work */
	bool is_pool;      /* not a fault either: a pool looks after its own voter */
};

/* "OK: ...", "WARNING: ..." or "FAILED: ...", for the most serious problem. A static string. */
const char *health_text(const struct health *h);

/* Whether the session reads the empty tables of a space that does not exist. No agent has ever started on those. */
bool space_is_absent(const struct paxshm_status *st);

/* `obstacle`: why this host can get no lock, or NULL. */
void print_health(paxshm_session *s, const struct paxshm_status *st, const char *obstacle, bool space_unsettled);

#endif
