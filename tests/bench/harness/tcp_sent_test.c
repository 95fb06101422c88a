/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that tcp_sent_by() counts the segments and bytes of the given process, and of no other. */
#include <criterion/criterion.h>
#include <unistd.h>

#include "bench/harness/tcp_sent.h"
#include "tests/net/loop_rig.h"

Test(tcp_sent, each_write_and_each_byte_is_counted)
{
	struct sockaddr_in address;
	int listener = listen_somewhere(&address), near = socket(AF_INET, SOCK_STREAM, 0), far;
	struct tcp_sent before, after, other;
	char bytes[100] = { 0 };

	cr_assert_eq(connect(near, (struct sockaddr *)&address, sizeof(address)), 0);
	while ((far = accept(listener, NULL, NULL)) < 0)
		;
	cr_assert_eq(tcp_sent_by(&(pid_t){ getpid() }, 1, &before), 0);
	for (unsigned i = 0; i < 7; i++) {
		cr_assert_eq(write(near, bytes, sizeof(bytes)), sizeof(bytes));
		cr_assert_eq(read(far, bytes, sizeof(bytes)), sizeof(bytes));
	}
	cr_assert_eq(tcp_sent_by(&(pid_t){ getpid() }, 1, &after), 0);
	cr_expect_eq(after.segments - before.segments, 7);
	cr_expect_eq(after.bytes - before.bytes, 700);
	cr_expect_eq(after.identity, before.identity);

	cr_assert_eq(tcp_sent_by(&(pid_t){ getppid() }, 1, &other), 0);
	cr_expect_neq(other.identity, after.identity);
	close(near);
	cr_assert_eq(tcp_sent_by(&(pid_t){ getpid() }, 1, &after), 0);
	cr_expect_neq(after.identity, before.identity);
}
