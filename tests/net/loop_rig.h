/* SPDX-License-Identifier: Apache-2.0 */
/* loop_rig: helpers for the tests of loops and links: each kind of engine, a record of events, and sockets. */
#ifndef PAXSHM_TESTS_NET_LOOP_RIG_H
#define PAXSHM_TESTS_NET_LOOP_RIG_H

#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <netinet/in.h>

#include "net/loop/loop_engine.h"

enum { URING, EPOLL };

/* Defines a test that runs with epoll and with io_uring. Its body finds that choice in *engine. */
#define EACH_ENGINE_OF(suite, test) \
	ParameterizedTestParameters(suite, test) \
	{ \
		static int engines[] = { URING, EPOLL }; \
		return cr_make_param_array(int, engines, sizeof(engines) / sizeof(*engines)); \
	} \
	ParameterizedTest(int *engine, suite, test)

/* Opens an event loop with this engine. Skips the test if it needs io_uring and that is forbidden. */
struct loop *open_engine(int engine);

/* ---- recorded events ---- */

#define EVENTS_MAX 4096
extern struct loop_event events[EVENTS_MAX];
extern unsigned n_events;
extern unsigned char received_bytes[16 << 20];
extern size_t n_bytes;

loop_handler record_event;
unsigned count_events(enum loop_event_kind kind, uint64_t tag);
const struct loop_event *last_event(enum loop_event_kind kind, uint64_t tag);

/* Runs the loop until the condition holds. The limit of 10 s is generous, because the machine may be busy. */
#define TURN_LOOP_UNTIL(l, holds) \
	do { \
		uint64_t until_ns = loop_now_ns() + 10000000000ull; \
		while (!(holds) && loop_now_ns() < until_ns) \
			cr_assert_eq(loop_turn(l, loop_now_ns() + 20000000ull, record_event, NULL), 0); \
		cr_assert(holds); \
	} while (0)

/* Runs a few short loop iterations, so that pending operations are submitted and their events arrive. */
void settle_loop(struct loop *l);

/* ---- sockets ---- */

void make_pair(int pair[2]);
/* Binds a free port without listening, so that it refuses connections and no other test can take it. */
int bind_somewhere(struct sockaddr_in *ret);
int listen_somewhere(struct sockaddr_in *ret);
int connect_to(const struct sockaddr_in *address); /* returns a socket after a blocking connect() */

#endif
