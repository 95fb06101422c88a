/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a real agent with orders for spaces that paxctl would never send. Valid orders are tested in
 * tests/cluster/spaces/spaces_orders_test.sh. */
#define _GNU_SOURCE
#include "tests/tools/paxshmd/keeper_rig.h"
#include "tools/common/space_order.h"

TestSuite(space_orders, .init = make_dir, .fini = remove_dir, .timeout = 30);

static struct space_order_reply reply;

/* Sends the first `len` bytes of an order. Returns whether the agent recognised it as an order. */
static bool give(const struct space_order *order, size_t len)
{
	int fd = dial();

	cr_assert_eq(send(fd, order, len, 0), (ssize_t)len);
	cr_assert(wait_readable(fd));
	cr_assert_gt(recv(fd, &reply, sizeof(reply), 0), 0);
	close(fd);
	return reply.magic == SPACE_ORDER_MAGIC;
}

Test(space_orders, invalid_orders_are_refused)
{
	struct keeper_process k = start_keeper(NULL);
	struct space_order order = { .magic = SPACE_ORDER_MAGIC, .kind = ORDER_ENTRIES, .from = UINT32_MAX };

	wait_agent(&k);
	cr_assert(give(&order, sizeof(order)) && reply.result == ORDER_DONE && !reply.next);
	cr_assert_not(give(&order, sizeof(order) - 1));
	order.kind = ORDER_CHANGE + 1;
	cr_assert(give(&order, sizeof(order)) && reply.result == ORDER_UNSUPPORTED, "%s", reply.reason);
	order.kind = ORDER_CHANGE;
	cr_assert(give(&order, sizeof(order)) && strstr(reply.reason, "has no spaces"), "%s", reply.reason);
	memset(order.space, 'x', sizeof(order.space));
	cr_assert_not(give(&order, sizeof(order)), "a name without an end");
	cr_assert(agent_answers());
	cr_assert_eq(stop_keeper(&k), 0);
}
