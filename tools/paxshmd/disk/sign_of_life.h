/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sign_of_life: the empty files `alive.HOST.INCARNATION.NUMBER` beside a pool's journal. A member whose lease is not
 * renewed creates them, and the voter removes them (pool/README.md, rule 10).
 *
 * No name recurs, so a cached lookup on either host cannot hide a file. Errors are not reported; they only lose a sign.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_DISK_SIGN_OF_LIFE_H
#define PAXSHM_TOOLS_PAXSHMD_DISK_SIGN_OF_LIFE_H

#include <stdint.h>

typedef void sign_of_life_found(void *context, uint16_t host, uint64_t incarnation);

void sign_of_life_create(const char *directory, uint16_t host, uint64_t incarnation, uint64_t number);

/* Removes the signs of `host`, or all signs if that is 0. Calls `found`, unless it is NULL, for each removed file. */
void sign_of_life_remove(const char *directory, uint16_t host, sign_of_life_found *found, void *context);

#endif
