/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the allocation of host ids to guests. No id is offered while a host may use it, and every id is reused. */
#include "tools/paxshmd/io/peers/host_ids.h"

#include <criterion/criterion.h>

#include "lib/job/cluster_kind.h"

static struct host_ids ids;
static bool used[HOSTS_MAX];

static void use_all_but(uint16_t a, uint16_t b, uint16_t c)
{
	memset(used, true, sizeof(used));
	used[a] = used[b] = used[c] = false;
}

Test(host_ids, hosts_that_ask_at_once_get_different_ids_until_none_is_left)
{
	bool offered[HOSTS_MAX] = { false };

	used[1] = used[500] = true;
	for (uint64_t ticket = 1; ticket <= HOSTS_MAX - 3; ticket++) {
		uint16_t host = host_ids_offer(&ids, used, ticket, true, 1);

		cr_assert(host && !used[host] && !offered[host]);
		offered[host] = true;
	}
	cr_expect_eq(host_ids_offer(&ids, used, HOSTS_MAX, true, HOST_ID_RESERVED_NS), 0);
	cr_expect_neq(host_ids_offer(&ids, used, HOSTS_MAX, true, HOST_ID_RESERVED_NS + 1), 0,
		      "no host has linked in time");
}

Test(host_ids, high_ids_come_last_and_a_host_that_can_wait_gets_no_spare_one)
{
	uint64_t ticket = 1;

	used[1] = true;
	host_ids_unlinked(&ids, 2, 1); /* frees id 2, which must be offered before any high id */
	for (unsigned agents = 0; agents < 896; agents++)
		cr_assert_lt(host_ids_offer(&ids, used, ticket++, agents % 2, 2), POOL_CROWDED_ID);
	for (unsigned i = POOL_CROWDED_ID; i < HOST_ID_SPARE; i++) {
		uint16_t host = host_ids_offer(&ids, used, ticket++, i % 2, 2);

		cr_assert(host >= POOL_CROWDED_ID && host < HOST_ID_SPARE);
	}
	cr_expect_eq(host_ids_offer(&ids, used, ticket, false, 2), 0);
	uint16_t spare = host_ids_offer(&ids, used, ticket, true, 2);

	cr_expect_geq(spare, HOST_ID_SPARE);
	host_ids_linked(&ids, 2);
	cr_expect_eq(host_ids_offer(&ids, used, ticket, true, 2), spare, "a repeated query reserves no second id");
}

Test(host_ids, a_repeated_query_gets_the_same_id)
{
	uint16_t host = host_ids_offer(&ids, used, 7, true, 1);

	cr_expect_eq(host_ids_offer(&ids, used, 7, true, 2), host);
}

Test(host_ids, a_returned_id_is_offered_first_and_the_latest_vanished_one_last)
{
	use_all_but(10, 20, 30);
	for (uint64_t ticket = 1; ticket < 100; ticket += 3) {
		for (uint16_t host = 10; host <= 30; host += 10)
			host_ids_linked(&ids, host);
		host_ids_unlinked(&ids, 20, 1);
		host_ids_unlinked(&ids, 10, 2);
		host_ids_returned(&ids, 30);
		host_ids_unlinked(&ids, 30, 3);
		cr_expect_eq(host_ids_offer(&ids, used, ticket, true, 4), 30);
		cr_expect_eq(host_ids_offer(&ids, used, ticket + 1, true, 4), 20);
		cr_expect_eq(host_ids_offer(&ids, used, ticket + 2, true, 4), 10);
	}
}

Test(host_ids, a_new_leader_rarely_repeats_the_offer_of_its_predecessor)
{
	unsigned repeated = 0;

	for (uint64_t ticket = 1; ticket < 2000; ticket += 2) {
		uint16_t host = host_ids_offer(&ids, used, ticket, true, 1);

		memset(&ids, 0, sizeof(ids));
		repeated += host_ids_offer(&ids, used, ticket + 1, true, 1) == host;
		memset(&ids, 0, sizeof(ids));
	}
	cr_expect_lt(repeated, 10);
}

Test(host_ids, ten_times_as_many_hosts_as_ids_come_and_go)
{
	enum { RETURNS_IT, VANISHES, NEVER_LINKS };
	uint64_t now_ns = 1, ticket = 1;

	for (unsigned ending = RETURNS_IT; ending <= NEVER_LINKS; ending++) {
		for (unsigned i = 0; i < 10 * HOSTS_MAX; i++, now_ns += 2 * HOST_ID_RESERVED_NS / HOSTS_MAX) {
			uint16_t host = host_ids_offer(&ids, used, ticket++, true, now_ns);

			if (!host)
				cr_assert_fail("no id for host %u with ending %u", i, ending);
			if (ending == NEVER_LINKS)
				continue;
			host_ids_linked(&ids, host);
			if (ending == RETURNS_IT)
				host_ids_returned(&ids, host);
			host_ids_unlinked(&ids, host, now_ns);
		}
	}
	for (unsigned i = 1; i < HOSTS_MAX; i++)
		cr_assert_neq(host_ids_offer(&ids, used, ticket++, true, now_ns + HOST_ID_RESERVED_NS), 0);
}
