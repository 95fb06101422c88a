/* SPDX-License-Identifier: Apache-2.0 */
/*
 * socket_places: where an agent's socket is if nobody names it, in the order in which paxshmd chooses a place: the
 * machine's agent first, then an agent that the user runs.
 *
 * Used by: paxshm_open(), and the administrator's orders in paxctl.
 */
#ifndef PAXSHM_LIB_CONVENTION_SOCKET_PLACES_H
#define PAXSHM_LIB_CONVENTION_SOCKET_PLACES_H

#define SOCKET_OF_SITE "/run/paxshm/agent.sock"
#define SOCKET_PLACES 4u
#define SOCKET_PLACE_BYTES 4096u

/* Fills in the candidate paths, and returns their number. */
unsigned socket_places(char place[SOCKET_PLACES][SOCKET_PLACE_BYTES]);

/* Returns whether this machine has such an agent or is set up for one, even if it does not run now. */
bool socket_places_expect_agent(void);

#endif
