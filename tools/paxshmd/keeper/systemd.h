/* SPDX-License-Identifier: Apache-2.0 */
/*
 * systemd: all that the keeper and the service manager tell each other. systemd.c calls libsystemd; systemd_none.c
 * stands in for it in a build without that library. Without a service manager these calls do nothing.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_SYSTEMD_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_SYSTEMD_H

#define SYSTEMD_FIRST_FD 3 /* the first descriptor that the service manager passes */

/* Returns why this process could not talk to a service manager, or NULL if it could. */
const char *systemd_obstacle(void);

/* Sends assignments of sd_notify(3), such as "READY=1". */
void systemd_notify(const char *state);

/* Puts a descriptor into the service's store. More than 0: sent; 0: there is no service manager; or -errno. */
int systemd_store_fd(const char *name, int fd);

/* How many descriptors the service manager has passed. */
int systemd_count_fds(void);

/* Like systemd_count_fds(), but later calls and child processes find no descriptors. If there are any, the caller frees
 * *ret_names and each name in it. */
int systemd_take_fds(char ***ret_names);

#endif
