/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that wire.c delays every packet by at least the set time. Load only adds to that, so it causes no failure. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "bench/harness/sync.h"
#include "bench/peers/wire.h"
#include "tests/net/loop_rig.h"

#define DELAY_NS (5 * NS_PER_MS)

struct ends {
	int near, far;
};

static struct ends connect_ends(void)
{
	struct sockaddr_in address;
	int listener = listen_somewhere(&address);
	struct ends e = { .near = socket(AF_INET, SOCK_STREAM, 0) };

	cr_assert_eq(connect(e.near, (struct sockaddr *)&address, sizeof(address)), 0);
	while ((e.far = accept(listener, NULL, NULL)) < 0)
		;
	return e;
}

/* Sends one byte between two sockets, and returns how long it took. */
static uint64_t send_byte(int from, int to)
{
	uint64_t sent_ns = now_ns();
	char byte = 'x';

	cr_assert_eq(write(from, &byte, 1), 1);
	cr_assert_eq(read(to, &byte, 1), 1);
	return now_ns() - sent_ns;
}

Test(wire, it_delays_old_and_new_connections_both_ways_and_they_outlive_it, .timeout = 120)
{
	char why[WORKER_WHY];

	if (!wire_open(why))
		cr_skip_test("%s", why);
	struct ends old = connect_ends();

	send_byte(old.near, old.far);
	cr_assert_eq(wire_start(DELAY_NS, 1), 0);
	struct ends new = connect_ends();

	cr_assert_geq(send_byte(old.near, old.far), DELAY_NS);
	cr_assert_geq(send_byte(old.far, old.near), DELAY_NS);
	cr_assert_geq(send_byte(new.near, new.far), DELAY_NS);
	cr_assert_geq(send_byte(new.far, new.near), DELAY_NS);
	wire_stop();
	send_byte(old.near, old.far);
	send_byte(new.far, new.near);
}
