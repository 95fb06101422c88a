/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/peers/new_names.h"

void new_names_add(struct new_names *names, uint16_t host)
{
	ASSERT(host < HOSTS_MAX);
	for (unsigned i = 0; i < names->n; i++)
		if (names->hosts[i] == host)
			return;
	names->hosts[names->n++] = host;
}

uint64_t new_names_due_at(const struct new_names *names)
{
	return names->n ? names->next_batch_ns : NEVER;
}

void new_names_sent(struct new_names *names, unsigned peers, uint64_t now_ns)
{
	names->n = 0;
	names->next_batch_ns = now_ns + peers * NEW_NAMES_PAUSE_NS;
}
