/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slot: runs the commands of one piece after another. It is a foreground process and its guard, as in paxctl once, and
 * keeps both and its session for all pieces.
 *
 * Used by: worker.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_EACH_SLOT_H
#define PAXSHM_TOOLS_PAXCTL_EACH_SLOT_H

#include <stdatomic.h>

#include "lib/each/each.h"
#include "tools/paxctl/each/each_options.h"

/* Runs in a child of the process that has prepared `each`. All slots share `has_explained`, so that only the first to
 * end says why. */
[[noreturn]] void slot_main(paxshm_each *each, struct each_options *options, atomic_flag *has_explained);

#endif
