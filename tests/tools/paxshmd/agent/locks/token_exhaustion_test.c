/* SPDX-License-Identifier: Apache-2.0 */
/* token_exhaustion: the tokens of an era stay below those of the next one. */
#include "tests/tools/paxshmd/agent_rig.h"

#define LAST (era_begin(1) - (1ull << 42))

static struct host *const host = &hosts[1];

static struct ring_completion share(uint32_t slot)
{
	struct ring_request r = wish(REQUEST_ACQUIRE, 0, "k", 0);
	struct ring_completion c;

	r.mode = LOCK_MODE_PR;
	request(host, slot, r);
	settle();
	cr_assert(answered(host, slot, &c));
	request(host, slot, (struct ring_request){ .op = REQUEST_RELEASE, .call = CALL_NONE, .claim = c.claim });
	settle();
	return c;
}

Test(token_exhaustion, the_log_warns_once_when_a_quarter_is_left)
{
	ready(1, 64);
	uint32_t slot = open_session(host, 1);

	listen_for = "event=tokens.";
	host->memory.tables->agreed.token_floor = era_begin(1) / 2;
	cr_expect_eq(share(slot).result, 0);
	cr_expect_eq(host->heard, 0);
	host->memory.tables->agreed.token_floor = era_begin(1) / 4 * 3;
	cr_expect_eq(share(slot).result, 0);
	cr_expect_eq(share(slot).result, 0);
	cr_expect_eq(host->heard, 1);
}

Test(token_exhaustion, acquires_are_refused_before_the_tokens_of_the_next_era)
{
	struct ring_completion c;

	ready(1, 64);
	uint32_t slot = open_session(host, 1);

	listen_for = "event=tokens.exhausted";
	host->memory.tables->agreed.token_floor = LAST - 2ull * LOCK_SHARED_RANGE;
	cr_expect_eq(share(slot).result, 0);
	cr_expect_eq(share(slot).result, 0);
	cr_expect_eq(share(slot).result, -ERANGE);
	request(host, slot, wish(REQUEST_ACQUIRE, 0, "another", 0));
	settle();
	cr_assert(answered(host, slot, &c));
	cr_expect_eq(c.result, -ERANGE);
	cr_expect_eq(host->heard, 1);
}
