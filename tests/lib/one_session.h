/* SPDX-License-Identifier: Apache-2.0 */
/* The fixture of suites that need one session with an in-process agent (testbed.h). */
#ifndef PAXSHM_TESTS_LIB_ONE_SESSION_H
#define PAXSHM_TESTS_LIB_ONE_SESSION_H

#include "tests/lib/testbed.h"

static paxshm_session *session;

static inline void start_session(void)
{
	testbed_start();
	session = testbed_open(10000);
}

/* For suites whose tests close the session themselves. */
static inline void stop_agent(void)
{
	testbed_stop();
}

static inline void stop_session(void)
{
	testbed_close(session);
	stop_agent();
}

#endif
