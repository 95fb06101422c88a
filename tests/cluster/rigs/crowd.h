/* SPDX-License-Identifier: Apache-2.0 */
/*
 * crowd: a process that keeps many idle connections open to the TCP port of one host. On each it sends the bytes
 * `says`, if any, and then nothing. It reopens at once every connection that the host closes.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_CROWD_H
#define PAXSHM_TESTS_CLUSTER_RIGS_CROWD_H

#include <stdint.h>

struct crowd;

struct crowd *crowd_new(unsigned host, unsigned connections, const char *says);
void crowd_free(struct crowd *c);
uint64_t crowd_opened(const struct crowd *c); /* the number of connections opened so far, including reopened ones */

#endif
