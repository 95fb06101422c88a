/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_list: with which hosts this one links, who connects to whom, and at which addresses: from the configuration
 * ("the file"), earlier configurations, the name server, and other hosts. It maintains `at` of struct peers.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_PEER_LIST_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_PEER_LIST_H

#include "net/link/link.h"
#include "shm/layout.h"

struct reactor;

void peer_list_choose(struct reactor *r);                                    /* once, before there are links */
bool peer_list_admits(void *context, uint16_t host);                         /* link_admits, with the reactor */
bool peer_list_is_registered(void *context, const struct wire_hello *hello); /* link_is_registered */
void peer_list_probe(void *context, uint16_t host);                          /* link_probe */
void peer_list_add_guest(struct reactor *r, uint16_t host);                  /* it gets the frames that go to all */
void peer_list_end_search(struct reactor *r);

/* The first is called for each new link, and the second when the voters have changed. */
void peer_list_ask_for_addresses(struct reactor *r, uint16_t to);
void peer_list_follow_voters(struct reactor *r);
void peer_list_take_frame(struct reactor *r, const struct link_event *event); /* ignores one that is malformed */

bool peer_list_both_observe(const struct reactor *r, uint16_t host); /* neither this host nor that one is a voter */
void peer_list_tell_address(struct reactor *r, uint16_t to);         /* on a new link to a voter */
void peer_list_link_to_observer(struct reactor *r, uint16_t host);   /* ACTION_LINK */

/* Sets the bit of each host that is up. Observers need no link to each other, so an observer counts another one as up
 * if it is registered. */
void peer_list_mark_hosts_up(const struct reactor *r, uint8_t bits[HOSTS_MAX / 8]);

void peer_list_handle_resolver(struct reactor *r);

#endif
