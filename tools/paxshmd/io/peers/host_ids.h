/* SPDX-License-Identifier: Apache-2.0 */
/*
 * host_ids: which free host id a joining host gets.
 *
 * No lock depends on this choice: of two hosts with one id only one can register. But the other one must start again,
 * so the choice avoids that:
 *
 *   - An id is reserved from its offer until its host has linked.
 *   - An id whose host vanished without returning it is offered last, because a suspended job may continue.
 *   - Among equal ids the choice is random, because a new leader does not know what its predecessor has offered.
 *
 * These rules choose within the lowest of three ranges that has a free id: below POOL_CROWDED_ID, below HOST_ID_SPARE,
 * and the spare ids. A task that can wait for a place gets no spare id. Otherwise such tasks would keep out the
 * programs that they wait for, and the commands that show why they wait.
 *
 * Pure. Used by: guests.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_HOST_IDS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_HOST_IDS_H

#include <stdint.h>

#include "lib/base/base.h"
#include "shm/layout.h"

#define HOST_ID_RESERVED_NS (60 * NS_PER_S) /* longer than a host tries to join */
#define HOST_ID_SPARE (HOSTS_MAX - 16u)

/* Zeroed: no id was used yet. */
struct host_ids {
	struct host_id {
		uint64_t reserved_until_ns, ticket;
		uint64_t vanished_ns; /* 0: the id was never used, or it was returned */
		bool is_returned;
	} at[HOSTS_MAX];
};

/* Reserves one of the ids that are not `used`, and returns it, or 0 if none is left. `ticket` is a random number of the
 * asking host; a repeated query with the same ticket gets the same id. */
uint16_t host_ids_offer(struct host_ids *ids, const bool used[HOSTS_MAX], uint64_t ticket, bool may_use_spare,
			uint64_t now_ns);
bool host_ids_is_reserved(const struct host_ids *ids, uint16_t host, uint64_t now_ns);

void host_ids_linked(struct host_ids *ids, uint16_t host);
void host_ids_returned(struct host_ids *ids, uint16_t host);
void host_ids_unlinked(struct host_ids *ids, uint16_t host, uint64_t now_ns);

#endif
