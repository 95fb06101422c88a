/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_route: which agent gets a new connection. Programs and hosts connect to the site's agent, which hands the
 * connections of a space to that space's agent, and has no further part in them.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_IO_SPACE_ROUTE_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_IO_SPACE_ROUTE_H

#include "net/link/link.h"
#include "shm/layout.h"
#include "tools/paxshmd/spaces/config/space.h"

struct reactor;

/* Reads the uid and groups that the program had when it connected. The groups are valid until the next call. Returns 0
 * or -errno. */
int space_route_read_caller(const struct config *c, int socket, struct space_caller *ret);

enum { ROUTE_HERE, ROUTE_HANDED_OVER, ROUTE_DONE };

/* Decides which agent serves a program's greeting. A space's agent calls this too, to check again that the program may
 * enter. Returns ROUTE_HERE if the program may have a session of this agent; ROUTE_HANDED_OVER; ROUTE_DONE if it has
 * its answer or will try again; or -errno, explained in why[CONFIG_WHY]. The caller keeps `socket`. A user's name in
 * the greeting is replaced by the uid. */
int space_route_program(struct reactor *r, int socket, struct greeting *greeting, char *why);

link_divert space_route_host; /* its context is the reactor */

#endif
