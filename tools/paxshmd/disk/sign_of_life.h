/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sign_of_life: the empty files `alive.HOST.INCARNATION.NUMBER` beside a pool's journal. A member whose lease is not
 * renewed creates one, and the voter removes it (pool/README.md, rule 10).
 *
 * No name recurs, so a cached lookup on either host cannot hide a file. Errors are not reported; they only lose a sign.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_DISK_SIGN_OF_LIFE_H
#define PAXSHM_TOOLS_PAXSHMD_DISK_SIGN_OF_LIFE_H

#include <limits.h>

#include "lib/base/base.h"

/* A voter answers nobody while it removes signs, so it leaves the others for its next listing after this time. */
#define SIGN_REMOVALS_NS (500 * NS_PER_MS)

typedef bool sign_of_life_wanted(void *context, uint16_t host, uint64_t incarnation, bool has_time);
typedef void sign_of_life_found(void *context, uint16_t host, uint64_t incarnation);

/* Creates a sign and stores its name in `path`, unless `path` names one of this incarnation that still exists. */
void sign_of_life_show(const char *directory, uint16_t host, uint64_t incarnation, char path[PATH_MAX]);

/* Creates and removes a sign of no host. Returns -ENOSPC or -EDQUOT if there is no space for one, and otherwise 0. */
int sign_of_life_probe(const char *directory);

/* Removes each sign that is `wanted`, and then calls `found` for it. If both are NULL, it removes all signs. */
void sign_of_life_remove(const char *directory, sign_of_life_wanted *wanted, sign_of_life_found *found, void *context);

#endif
