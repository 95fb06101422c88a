/* SPDX-License-Identifier: Apache-2.0 */
/* voters: the roles of hosts, and what a rolling upgrade has to know: whether the cluster is settled, and which hosts
 * have a lower protocol level. */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_VOTERS_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_VOTERS_H

#include "lib/paxshm.h"

bool is_voter(const struct paxshm_host *host); /* with or without a vote */

/* Returns whether this host's last write of the session's era file, or of the ledger of spaces, has failed. */
bool cannot_write_state(paxshm_session *s);

/* Returns whether this host can write its state, has a leader and links to all voters, and all of them can vote. */
bool is_settled(paxshm_session *s, const struct paxshm_status *st);

#endif
