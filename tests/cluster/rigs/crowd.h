/* SPDX-License-Identifier: Apache-2.0 */
/*
 * crowd: a process with many connections to the port of one of the rig's hosts. On each it says the same few bytes, or
 * none, and then nothing more. What is closed it opens again at once.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_CROWD_H
#define PAXSHM_TESTS_CLUSTER_RIGS_CROWD_H

#include <stdint.h>

struct crowd;

struct crowd *crowd_new(unsigned host, unsigned connections, const char *says);
void crowd_free(struct crowd *c);
uint64_t crowd_opened(const struct crowd *c); /* so far, those that were opened again included */

#endif
