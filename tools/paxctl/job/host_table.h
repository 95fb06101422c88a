/* SPDX-License-Identifier: Apache-2.0 */
/*
 * host_table: recognises a host file that begins with a header line, as spreadsheets and sinfo write it, and reduces it
 * to its column of hosts. A word that could be either a heading or a host is refused, so that no host is lost.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_HOST_TABLE_H
#define PAXSHM_TOOLS_PAXCTL_JOB_HOST_TABLE_H

#include <stddef.h>

/* Overwrites the header line and all columns but the first with blanks. Text without a header line stays as it is.
 * Returns false if the text is refused, and then `error` says what to do. */
bool host_table_keep_hosts(char *text, char *error, size_t error_size);

#endif
