/* SPDX-License-Identifier: Apache-2.0 */
/* site_advice: advice at the end of a link's error text that applies only to a site. Jobs and pools omit it. */
#ifndef PAXSHM_NET_SITE_ADVICE_H
#define PAXSHM_NET_SITE_ADVICE_H

#include "lib/base/base.h"

#define SITE_ADVICE_SAME ": give both hosts the same configuration"
#define SITE_ADVICE_ENTRY ": give each machine its own entry in the configuration"
#define SITE_ADVICE_CLUSTER ": compare cluster and default_space in both configurations"
#define SITE_ADVICE_ADDRESSES ": compare the addresses in the configuration"
#define SITE_ADVICE_KEY ": give both hosts the same key file"
#define SITE_ADVICE_SERVICE ": is paxshmd running there?"

/* The length of `reason` without such an ending. */
static inline int site_advice_offset(const char *reason)
{
	static const char *const endings[] = { SITE_ADVICE_SAME,      SITE_ADVICE_ENTRY, SITE_ADVICE_CLUSTER,
					       SITE_ADVICE_ADDRESSES, SITE_ADVICE_KEY,   SITE_ADVICE_SERVICE };
	const char *last = strrchr(reason, ':');

	for (size_t i = 0; last && i < ARRAY_LEN(endings); i++)
		if (!strcmp(last, endings[i]))
			return (int)(last - reason);
	return (int)strlen(reason);
}

#endif
