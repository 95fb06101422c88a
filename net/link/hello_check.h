/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hello_check: do two hosts fit together? Decided from what they say first, in words that a person
 * can act on. The same for every kind of link.
 *
 * Pure. Used by: links.
 */
#ifndef PAXSHM_NET_LINK_HELLO_CHECK_H
#define PAXSHM_NET_LINK_HELLO_CHECK_H

#include "net/link/link.h"

/* What link_misfit() answers when hosts are alike but for what voters_id is the hash of. */
extern const char LINK_SETTINGS_DIFFER[];
extern const char LINK_ID_IN_USE[];

/* What does not fit, without the other's name or address; NULL: all does. `peer`: theirs->from in our configuration,
 * NULL: it is not there. `dialled`: the host that we connected to, 0: they connected to us. */
const char *link_misfit(const struct wire_hello *ours, const struct wire_hello *theirs, const struct link_peer *peer,
			uint16_t dialled);

/* Which settings differ, with both values. Answers `ret`, or LINK_SETTINGS_DIFFER when they do not show it. */
const char *link_settings_differ(const struct cluster_settings *ours, const struct cluster_settings *theirs, char *ret,
				 size_t cap);
/* Whether they may link although their settings differ: in nothing but the voters. Hosts of one history agree on the
 * voters in its log, and a host that knows none, and does not vote, learns them there. */
bool link_may_differ(const struct wire_hello *our_hello, const struct cluster_settings *ours,
		     const struct wire_hello *their_hello, const struct cluster_settings *theirs);
/* The same list of voters. */
bool link_same_voters(const struct cluster_settings *a, const struct cluster_settings *b);

#endif
