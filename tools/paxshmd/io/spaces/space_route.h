/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_route: which agent gets a new connection. Programs and hosts connect to the site's agent, which hands the
 * connections of a space to that space's agent, and has no further part in them.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_ROUTE_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_ROUTE_H

#include "net/link/link.h"
#include "shm/layout.h"

struct reactor;

enum { ROUTE_HERE, ROUTE_HANDED_OVER, ROUTE_DONE };

/* For every greeting; the agent of a space checks again whether the program may enter. Returns ROUTE_HERE: the program
 * may have a session of this agent; ROUTE_HANDED_OVER; ROUTE_DONE: it has its answer, or will try again; or -errno,
 * explained in why[CONFIG_WHY]. `socket` stays the caller's. */
int space_route_program(struct reactor *r, int socket, const struct greeting *greeting, char *why);

link_divert space_route_host; /* with the reactor */

#endif
