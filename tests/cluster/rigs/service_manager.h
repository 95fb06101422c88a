/* SPDX-License-Identifier: Apache-2.0 */
/*
 * service_manager: does for the keepers of a rig what systemd documents about its descriptor store: keeps descriptors
 * that a service gives it (sd_notify(3)) and passes them to the next start of that service (sd_listen_fds(3)).
 *
 *   rig_start(&(struct rig_plan){ ..., .in_keeper = service_manager_prepare, .idle = true });
 *   service_manager_open();
 *   service_manager_start(1, true);
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_SERVICE_MANAGER_H
#define PAXSHM_TESTS_CLUSTER_RIGS_SERVICE_MANAGER_H

#include <stdbool.h>

void service_manager_open(void);
void service_manager_prepare(unsigned n); /* sets the environment in the new keeper's process */

void service_manager_start(unsigned n, bool bootstrap);
void service_manager_restart(unsigned n); /* sends SIGTERM, waits for the exit, and starts the service again */
void service_manager_crash(unsigned n);   /* sends SIGKILL, and starts the service again */
void service_manager_stop(unsigned n);    /* sends SIGTERM, and closes the stored descriptors */

unsigned service_manager_bytes(unsigned n); /* the kernel memory that is queued in the stored sockets */
/* Counts the descriptors in flight in the stored sockets. Skips the test before Linux 5.6, which does not show them. */
unsigned service_manager_descriptors(unsigned n);

#endif
