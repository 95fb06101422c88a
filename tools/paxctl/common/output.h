/* SPDX-License-Identifier: Apache-2.0 */
/*
 * output: the default output file of a program that `paxctl ensure` started without --output. It lies in a per-user
 * directory in /tmp, and its name is derived from space, cluster, host and name. Each ensure that starts the program
 * empties it. An empty file is removed when the program ends; any other stays until the next start, or until the host
 * cleans /tmp.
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

/* Opens the file for appending, and creates its directory. Returns the descriptor or -errno; -EPERM means that the
 * directory is not one that only this user can write to. */
int output_open(const char *path);

/* Frees the disk space of all but the end of a very long output file. Call it periodically. */
void output_limit(int fd);

#endif
