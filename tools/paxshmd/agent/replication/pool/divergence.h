/* SPDX-License-Identifier: Apache-2.0 */
/*
 * divergence: finds the guests of a pool that have applied slots which the journal has lost.
 *
 * The next voter fills such slots with other values, and may use a lost ballot again. But each voter begins with a
 * LEADS entry and then registers a random nonce, so the tables show which voter wrote their last slot: the slot's
 * *author*. One voter never chooses two values for a slot, so two hosts with the same author at a slot have the same
 * log up to it. On each new link a guest first sends its last slot and that slot's author, and the voter compares them
 * with the authors of its own log.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_POOL_DIVERGENCE_H
#define PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_POOL_DIVERGENCE_H

#include "tools/paxshmd/agent.h"

#define AUTHORS_MAX 512u /* two for each voter */

struct divergence {
	struct author {
		uint64_t zero, first_slot, id;
	} authors[AUTHORS_MAX]; /* of the voter's slots, in their order, as the journal stores them */
	unsigned n;
	bool is_refused[HOSTS_MAX]; /* the voter ignores all further frames on the link to that guest */
};

void divergence_link_up(struct agent *a, uint16_t host); /* before any other frame is sent to that host */
void divergence_slot_applied(struct agent *a, const struct paxos_entry *entry);
void divergence_note_author(struct agent *a); /* of the last applied slot */
void divergence_found(struct agent *a);       /* a guest ends its lease and exits; other hosts do nothing */
void send_history(struct agent *a);
void receive_history(struct agent *a, uint16_t from, struct reader *r);

#endif
