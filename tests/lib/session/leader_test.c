/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>

#include "lib/session/session.h"
#include "tests/lib/one_session.h"

TestSuite(leader, .init = start_session, .fini = stop_session, .timeout = 30);

static void agent_says(int result)
{
	testbed_forge(REQUEST_LEAD, 1, (struct ring_completion){ .result = result });
}

Test(leader, the_agent_is_asked_for_the_host)
{
	cr_assert_eq(paxshm_move_leader(session, BETA), 0);
	cr_expect_eq(TESTBED_SAW(leads), 1);
	cr_expect_eq(TESTBED_SAW(last_lead.host), BETA);
}

Test(leader, answers_of_the_agent_are_passed_on)
{
	agent_says(-EPERM);
	cr_expect_eq(paxshm_move_leader(session, BETA), -EPERM);
	agent_says(-EHOSTUNREACH);
	cr_expect_eq(paxshm_move_leader(session, BETA), -EHOSTUNREACH);
	agent_says(5);
	cr_expect_eq(paxshm_move_leader(session, BETA), -EPROTO);
}

Test(leader, silent_agent_is_not_waited_for_for_ever)
{
	testbed_pause(true);
	session->agent_timeout_ns = 20 * NS_PER_MS;
	cr_expect_eq(paxshm_move_leader(session, BETA), -ENOTCONN);
	testbed_pause(false);
}

Test(leader, wrong_arguments_are_refused_before_anybody_is_asked)
{
	cr_expect_eq(paxshm_move_leader(NULL, BETA), -EINVAL);
	cr_expect_eq(paxshm_move_leader(session, 0), -EINVAL);
	cr_expect_eq(paxshm_move_leader(session, HOSTS_MAX), -EINVAL);
	cr_expect_eq(TESTBED_SAW(leads), 0);
}
