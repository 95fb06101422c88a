/* SPDX-License-Identifier: Apache-2.0 */
/*
 * new_names: the guests whose names a voter has still to pass on to its peers. It sends them in batches, and the pause
 * after a batch grows with the number of peers. So the number of batches sent per second stays the same, however many
 * guests join.
 *
 * Pure: time comes in. Used by: guests.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_NEW_NAMES_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_NEW_NAMES_H

#include "lib/base/base.h"
#include "shm/layout.h"

#define NEW_NAMES_PAUSE_NS (NS_PER_MS / 4) /* for each peer */

struct new_names {
	uint16_t hosts[HOSTS_MAX];
	unsigned n;
	uint64_t next_batch_ns;
};

void new_names_add(struct new_names *names, uint16_t host);
uint64_t new_names_due_at(const struct new_names *names); /* NEVER: no name is new */
void new_names_sent(struct new_names *names, unsigned peers, uint64_t now_ns);

#endif
