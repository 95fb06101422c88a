/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sockets: the two listening sockets that outlive the agent. Connections that come while no agent runs wait in them.
 *
 * Each function returns the descriptor; or -errno, explained in why[CONFIG_WHY] with what to do about it.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_SOCKETS_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_SOCKETS_H

#include "tools/paxshmd/config/config.h"

/* Listens for programs on the UNIX socket. It replaces a stale socket or a spare path's link (socket_path.h), but no
 * other kind of file. The caller holds the lock file. Unless the socket is private, any user may connect. */
int sockets_listen_programs(const char *socket_path, bool is_private, char *why);

/* For other hosts: TCP at the first address of this host that is up. If none is, the socket does not listen, and the
 * agent waits for an address (io/peers/listeners.h). */
int sockets_listen_hosts(const struct config *config, char *why);

#endif
