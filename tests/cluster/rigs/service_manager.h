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
void service_manager_prepare(unsigned n); /* in the new process */

void service_manager_start(unsigned n, bool bootstrap);
void service_manager_restart(unsigned n); /* SIGTERM, and a new start when it has ended */
void service_manager_crash(unsigned n);   /* kill -9, and a new start */
void service_manager_stop(unsigned n);    /* SIGTERM, and what was kept is closed */

unsigned service_manager_bytes(unsigned n); /* of kernel memory that wait in the sockets that are kept */
/* In flight in those sockets. Skips the test before Linux 5.6, which does not tell. */
unsigned service_manager_descriptors(unsigned n);

#endif
