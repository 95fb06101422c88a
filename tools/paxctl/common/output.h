/* SPDX-License-Identifier: Apache-2.0 */
/*
 * output: where the output of a program goes that `paxctl ensure` started without --output: a file of its user's own
 * directory in /tmp, which follows from space, cluster, host and name. It is begun anew with each ensure. If it is
 * empty in the end, it is removed; else it stays for who wants to know what happened, until the next start or the
 * host's cleaning of /tmp.
 *
 * Used by: the commands that are about names.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_OUTPUT_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_OUTPUT_H

#include <stddef.h>

#include "lib/paxshm.h"

#define OUTPUT_PATH_MAX 320

/* Fills `out` with /tmp/paxshm-UID/[SPACE@]CLUSTER.HOST.NAME.out for this process's user, and returns it. */
char *output_path(const struct paxshm_status *st, const void *key, size_t len, char out[OUTPUT_PATH_MAX]);

/* Opens it to write at its end, and creates its directory. The descriptor, or -errno; -EPERM: that is not a directory
 * which this user alone may write to. */
int output_open(const char *path);

/* To be called now and then: of an output that has become very long, only the end stays on the disk. */
void output_limit(int fd);

#endif
