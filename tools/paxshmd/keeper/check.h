/* SPDX-License-Identifier: Apache-2.0 */
/* check: the output of paxshmd --check: the settings, and warnings about those that will not work as they seem to. */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_CHECK_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_CHECK_H

#include "tools/paxshmd/config/config.h"

void check_print(const struct config *c);

#endif
