/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sign_of_life: the empty files `alive.HOST.INCARNATION.NUMBER` beside a pool's journal. A member whose lease is not
 * renewed creates one. The voter counts it, and renames it to its *receipt*, which ends in a plus. The member makes its
 * next sign of that (pool/README.md, rules 10 and 17).
 *
 * No name recurs, so a cached lookup on either host cannot hide a file.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_DISK_SIGN_OF_LIFE_H
#define PAXSHM_TOOLS_PAXSHMD_DISK_SIGN_OF_LIFE_H

#include <limits.h>

#include "lib/base/base.h"

/* A voter answers nobody while it removes signs, so it leaves the others for its next listing after this time. */
#define SIGN_REMOVALS_NS (500 * NS_PER_MS)

/* ---- the member ---- */

struct sign_of_life { /* all zero at first; the times are of CLOCK_BOOTTIME */
	char path[PATH_MAX];
	uint64_t shown_ns;   /* when the call began that has made `path` */
	uint64_t counted_ns; /* the same for the last sign that a voter has counted */
};

/* Makes a new sign, unless the last one still stands and is younger than `max_age_ns`. Returns true if it has. */
bool sign_of_life_show(struct sign_of_life *sign, const char *directory, uint16_t host, uint64_t incarnation,
		       uint64_t max_age_ns);
void sign_of_life_withdraw(struct sign_of_life *sign);

/* ---- the voter ---- */

struct listed_sign {
	uint16_t host;
	uint64_t incarnation;
	bool is_receipt, has_time;
};

enum sign_fate { SIGN_STAYS, SIGN_COUNTS, SIGN_IS_VOID };
typedef enum sign_fate sign_of_life_judge(void *context, const struct listed_sign *sign);

/* Creates and removes a sign of no host. Returns -ENOSPC or -EDQUOT if there is no space for one, and otherwise 0. */
int sign_of_life_probe(const char *directory);

/* Lists all signs and receipts, and does what `judge` says. Without one, it removes them all. Returns 0, or -errno if
 * the listing has failed. */
int sign_of_life_remove(const char *directory, sign_of_life_judge *judge, void *context);

#endif
