/* SPDX-License-Identifier: Apache-2.0 */
/* files: edits the configuration of a rig's cluster, as an administrator does, and reloads it. */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_FILES_H
#define PAXSHM_TESTS_CLUSTER_RIGS_FILES_H

/* What the file says from now on of each host, from h1: v(oter), o(bserver), or - for: it is not there. */
void files_store(const char *roles);

/* Host n reads it. Waits until that is done. */
void files_reload(unsigned n);
/* The same, and it must refuse it. */
void files_reload_in_vain(unsigned n);

#endif
