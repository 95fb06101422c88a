/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hello_check: decides from their hellos whether two hosts are compatible. If they are not, it gives a reason that an
 * administrator can act on.
 *
 * Pure. Used by: links.
 */
#ifndef PAXSHM_NET_LINK_HELLO_CHECK_H
#define PAXSHM_NET_LINK_HELLO_CHECK_H

#include "net/link/link.h"

/* link_mismatch() returns this if the hosts belong to one cluster, but their cluster_settings differ. */
extern const char LINK_SETTINGS_DIFFER[];
extern const char LINK_ID_IN_USE[];

/*
 * Returns why the hosts are incompatible, without the peer's name or address, or NULL if they are compatible. `peer` is
 * the entry of theirs->from in our configuration, or NULL if it has none. `dialled` is the host that we connected to,
 * or 0 if the peer connected to us.
 */
const char *link_mismatch(const struct wire_hello *ours, const struct wire_hello *theirs, const struct link_peer *peer,
			  uint16_t dialled);

/*
 * Writes the settings that differ, with both values, to `ret` and returns it. Returns LINK_SETTINGS_DIFFER if it finds
 * no difference to name.
 */
const char *link_settings_differ(const struct cluster_settings *ours, const struct cluster_settings *theirs, char *ret,
				 size_t cap);
/*
 * Returns true if the hosts may link although their settings differ, which is allowed only for the list of voters.
 * Hosts with the same history take the voters from their common log. A host that has no history and does not vote will
 * learn them from that log.
 */
bool link_may_differ(const struct wire_hello *our_hello, const struct cluster_settings *ours,
		     const struct wire_hello *their_hello, const struct cluster_settings *theirs);
/* The same list of voters. */
bool link_same_voters(const struct cluster_settings *a, const struct cluster_settings *b);

#endif
