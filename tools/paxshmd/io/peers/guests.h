/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guests: open membership. A guest is an observer that no configuration lists: the agent of a job that has joined a
 * pool.
 *
 * A process that has the key asks the leader for an id and a name (net/link/link_query.h), and starts an agent with
 * them. That agent tells its name and label to the voters, which tell them to all other hosts. The id is free again
 * when the guest's link and incarnation have ended.
 *
 * Ids and names are not replicated. Only the replicated host table decides which agent is registered under an id.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_GUESTS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_GUESTS_H

#include "net/link/link.h"
#include "shm/guest_label.h"
#include "tools/paxshmd/io/peers/host_ids.h"
#include "tools/paxshmd/io/peers/new_names.h"

struct reactor;

struct guests {
	struct host_ids ids;
	struct new_names new_names;
	struct guest {
		uint64_t nonce;        /* of its last link to this host */
		bool has_told_name;    /* on that link */
		char name[NAME_BYTES]; /* as offered with the id, or as told */
		char address[ADDRESS_TEXT];
	} at[HOSTS_MAX];
	bool has_returned_id;
};

/* Whether this host id is that of a guest. Guests come and go by the thousand, so their links are not logged. */
bool guests_has(const struct reactor *r, uint16_t host);

/* Shows the label of a host to the programs of this one. */
void guests_set_label(struct reactor *r, uint16_t host, struct guest_label label);

link_answer guests_answer; /* answers a query for an id; its context is the reactor */

/* These are called for every link, whether it is a guest's or not. */
void guests_link_up(struct reactor *r, const struct link_event *event);
void guests_link_down(struct reactor *r, uint16_t host);
void guests_take_frame(struct reactor *r, const struct link_event *event); /* ignores one that is malformed */

/* Handles a voter's report that another host is linked with this host's id. A guest without a lease then exits, and its
 * parent asks for a new id. */
void guests_id_in_use(struct reactor *r);

uint64_t guests_tick(struct reactor *r); /* once a turn; returns when it has more to send */

#endif
