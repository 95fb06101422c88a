/* SPDX-License-Identifier: Apache-2.0 */
/* spaces_change: paxctl spaces remove and paxctl spaces resize. Both end the space's era, and with it all it holds. */
#ifndef PAXSHM_TOOLS_PAXCTL_SPACES_SPACES_CHANGE_H
#define PAXSHM_TOOLS_PAXCTL_SPACES_SPACES_CHANGE_H

#include "tools/paxctl/common/paxctl.h"

/* Resizes a space to `locks`, or removes it if `locks` is 0. `space` is shorter than PAXSHM_NAME_BYTES. Returns the
 * exit status. */
int spaces_change(const struct common *common, const char *space, uint32_t locks, bool force);

#endif
