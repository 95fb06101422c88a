/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hostlist: expands a host list in Slurm's notation, such as "login,rack[1-2]node[01-16,20]".
 *
 * Commas separate items. Brackets hold numbers and ranges, and a range pads with zeros to the width of its first
 * number. The rightmost bracket of an item counts fastest. Brackets with two colons or more are an IPv6 address and
 * stay as they are.
 *
 * Used by: the configuration of paxshmd, and paxctl job.
 */
#ifndef PAXSHM_TOOLS_COMMON_HOSTLIST_H
#define PAXSHM_TOOLS_COMMON_HOSTLIST_H

#include <stddef.h>

#define HOSTLIST_MAX 1000000 /* names in one list */

/* Returns how many names `list` has, or -EINVAL with *ret_why: what is wrong, and what to do. */
int hostlist_count(const char *list, const char **ret_why);

/* Writes the name with that index, which is less than the count. Truncates and returns the length as snprintf()
 * does. */
size_t hostlist_name(const char *list, unsigned index, char *ret, size_t cap);

#endif
