/* SPDX-License-Identifier: Apache-2.0 */
/*
 * report: tells which pieces of a list are not done.
 *
 * Used by: paxctl each.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_EACH_REPORT_H
#define PAXSHM_TOOLS_PAXCTL_EACH_REPORT_H

#include "lib/each/each.h"
#include "tools/paxctl/each/each_options.h"

#define EXIT_INCOMPLETE 1

/* This is paxctl each without a command. Returns the exit status. */
int report_states(paxshm_each *each, const struct each_options *options);

/* Returns the exit status for a result of paxshm_each_next() other than a piece. With `explains`, it prints why the
 * worker has ended. */
int report_end(paxshm_each *each, const struct each_options *options, int rc, bool explains);

#endif
