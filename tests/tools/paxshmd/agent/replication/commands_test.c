/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the commands by which a host registers. */
#include "tests/tools/paxshmd/agent_rig.h"

#include "tests/path_key.h"

static void fill_log(void)
{
	uint32_t slot = open_session(&hosts[1], 1);

	for (unsigned i = 0; i < n_window; i++)
		acquire_and_release(&hosts[1], slot, path_key(i).text);
}

static void leave(struct host *h)
{
	for (unsigned ms = 0; !agent_has_left(h->agent); ms += 5) {
		cr_assert_lt(ms, 1000);
		step(h, (struct agent_event){ .kind = AGENT_LEAVE });
		pass(5);
	}
	unlink_from(h, 1);
	agent_free(h->agent);
}

static void start_blank(struct host *h)
{
	memset(h->memory.private, 0, agent_private_size(&h->config.limits));
	memset(h->memory.tables, 0, agent_tables_size(&h->config.limits));
	memset(h->memory.arena, 0, agent_arena_size(&h->config.limits));
	h->config.nonce++;
	start_agent(h);
	link_all(h);
}

/* The observer reads the log in parts, and asks to register before it has read about its previous incarnation. */
Test(commands, an_observer_that_returns_registers_without_a_timeout)
{
	struct host *observer = &hosts[2];

	n_voters = 1;
	n_log_slots = 256;
	founders = 1u << 1;
	ready(2, 64);
	for (unsigned i = 0; i < 3; i++) {
		fill_log();
		leave(observer);
		start_blank(observer);
		pass(2 * observer->config.heartbeat_ns / NS_PER_MS);
		cr_assert_neq(observer->memory.tables->incarnation, 0, "return %u", i);
	}
}
