/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watcher_socket: the abstract socket through which `paxctl unregister` and `paxctl unlock` dismiss a watcher. Any
 * connection from the watcher's user or from root does that.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_SOCKET_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_SOCKET_H

#include <sys/socket.h>
#include <sys/un.h>

#include "tools/paxctl/common/paxctl.h"

struct watcher_address {
	struct sockaddr_un at;
	socklen_t len;
};

struct watcher_address watcher_address_of_name(uint64_t history, const char *key, const struct paxshm_who *program);
/* A second address of the same watcher, which `paxctl unregister` finds only if one of its ancestors is the `caller` of
 * paxctl register. */
struct watcher_address watcher_address_of_caller(uint64_t history, const char *key, const struct paxshm_who *program,
						 pid_t caller);
/* This address needs no agent, so a watcher can still say that its lock was lost with the agent. */
struct watcher_address watcher_address_of_lock(const struct common *common, pid_t pid);

/* Both return a socket or -errno: -EADDRINUSE if there is such a watcher, and -ECONNREFUSED if there is none. */
int watcher_listen(struct watcher_address address);
int watcher_connect(struct watcher_address address);

/* Returns a connection that dismisses the watcher, or -1. `uid` is the watcher's, as its agent sees it. */
int watcher_accept(int listener, uid_t uid);

#endif
