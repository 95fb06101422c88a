/* SPDX-License-Identifier: Apache-2.0 */
/*
 * host_ranges: the names of many hosts on one line, as Slurm and pdsh write them: node[001-400,512],login1.
 *
 * Used by: status_hosts.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_HOST_RANGES_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_HOST_RANGES_H

#include <stddef.h>

#define HOST_RANGES_TEXT 256u

/* Fills `out` and returns it. A name has fewer than 64 bytes, and only neighbours are joined. " and N more" stands for
 * the names that do not fit into `columns`, which is at most 100; the first range is shown in any case. */
char *host_ranges_text(const char *const *names, size_t n, size_t columns, char out[HOST_RANGES_TEXT]);

#endif
