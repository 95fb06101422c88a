/* SPDX-License-Identifier: Apache-2.0 */
/* report: this node's lines for `paxctl job --report`. */
#ifndef PAXSHM_TOOLS_PAXSHMD_JOB_REPORT_H
#define PAXSHM_TOOLS_PAXSHMD_JOB_REPORT_H

#include "tools/paxshmd/job/channel.h"
#include "tools/paxshmd/parent/keeper_child.h"

/* Stops a keeper whose configuration has `report`, and sends what its agents have counted. */
void report_stop_and_send(struct keeper_child *keeper, const struct channel *channel);

#endif
