/* SPDX-License-Identifier: Apache-2.0 */
/* files: edits the configuration of a rig's cluster, as an administrator does, and reloads it. */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_FILES_H
#define PAXSHM_TESTS_CLUSTER_RIGS_FILES_H

/* Rewrites the configuration. `roles` has one letter for each host, from h1: v (voter), o (observer) or - (absent). */
void files_store(const char *roles);

/* Sends SIGHUP to host n, and waits until it has reloaded the configuration. */
void files_reload(unsigned n);
/* Sends SIGHUP to host n, and waits until it has refused the configuration. */
void files_reload_refused(unsigned n);

#endif
