/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_orders: the agent's end of tools/common/space_order.h. It checks who asks, passes the question on to the voters
 * (space_start.h), and explains their answer.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_IO_SPACE_ORDERS_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_IO_SPACE_ORDERS_H

#include <stddef.h>

struct reactor;

/* If the first message of a connection is an order, replies to it and returns true. The caller keeps `socket`. */
bool space_orders_take(struct reactor *r, int socket, const void *bytes, size_t len);

#endif
