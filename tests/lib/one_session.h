/* SPDX-License-Identifier: Apache-2.0 */
/* one_session: the fixture of suites that need one session with the fake agent. */
#ifndef PAXSHM_TESTS_LIB_ONE_SESSION_H
#define PAXSHM_TESTS_LIB_ONE_SESSION_H

#include "tests/lib/fake_agent.h"

static struct fake fake;
static paxshm_session *session;

static inline void start_session(void)
{
	fake_start(&fake);
	session = fake_open(&fake, 10000);
}

/* For suites whose tests close the session themselves. */
static inline void stop_agent(void)
{
	fake_stop(&fake);
}

static inline void stop_session(void)
{
	paxshm_close(session);
	stop_agent();
}

#endif
