/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_orders: paxctl's end of tools/common/space_order.h. These orders are the administrator's, so the library has no
 * calls for them.
 *
 * Used by: paxctl spaces.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SPACES_SPACE_ORDERS_H
#define PAXSHM_TOOLS_PAXCTL_SPACES_SPACE_ORDERS_H

#include "tools/common/space_order.h"
#include "tools/paxctl/common/paxctl.h"

/* Repeats the order until its reply is final. Call paxshm_spaces() before: that checks --cluster, and says why there is
 * no agent. Returns 0 and the number of the reply's entries; or an exit status, which ret->reason explains. */
int space_order_give(const struct common *common, struct space_order order, struct space_order_reply *ret,
		     unsigned *ret_n);

#endif
