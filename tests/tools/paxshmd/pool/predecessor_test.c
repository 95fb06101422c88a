/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the three proofs that a server of release 0.3.0 has ended (predecessor.h), and that nothing else counts. */
#include "tools/paxshmd/pool/predecessor.h"

#include <criterion/criterion.h>
#include <unistd.h>

#include "tools/paxshmd/config/config.h"

static struct place here;
static struct server s;
static int listener;

static void begin(void)
{
	socklen_t len = sizeof(s.addresses[0]);

	here = s.place = predecessor_place_here();
	s.addresses[0].v4 = (struct sockaddr_in){ .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
	listener = socket(AF_INET, SOCK_STREAM, 0);
	cr_assert_eq(address_listen(&s.addresses[0], listener), 0);
	cr_assert_eq(getsockname(listener, &s.addresses[0].any, &len), 0);
}

TestSuite(predecessor, .init = begin);

Test(predecessor, it_has_ended_here_when_its_port_is_free)
{
	cr_expect_not(predecessor_has_ended(&s, &here));
	close(listener);
	cr_expect(predecessor_has_ended(&s, &here));
}

Test(predecessor, a_free_port_says_nothing_about_another_network_namespace)
{
	close(listener);
	s.place.network++;
	cr_expect_not(predecessor_has_ended(&s, &here));
	s.has_ended = true;
	cr_expect(predecessor_has_ended(&s, &here));
}

Test(predecessor, another_boot_is_a_proof_only_on_the_same_machine)
{
	struct place other = { .machine = here.machine + 1, .boot = here.boot };
	union address foreign[ADDRESSES_MAX];

	s.place.boot++;
	cr_expect(predecessor_has_ended(&s, &here));
	cr_expect_not(predecessor_has_ended(&s, &other));
	cr_assert_eq(config_resolve("[2001:db8::1]:9", true, foreign), 0);
	s.addresses[1] = foreign[0];
	cr_expect_not(predecessor_has_ended(&s, &here));
}

Test(predecessor, an_unknown_boot_is_no_proof)
{
	close(listener);
	here.boot = 0;
	cr_expect_not(predecessor_has_ended(&s, &here));
}
