/* SPDX-License-Identifier: Apache-2.0 */
/* address: tests how addresses are printed and compared, also as lists that a name server returns in any order. */
#include "net/address.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>

static union address v4(const char *host, uint16_t port)
{
	union address a = { .v4 = { .sin_family = AF_INET, .sin_port = htons(port) } };

	cr_assert_eq(inet_pton(AF_INET, host, &a.v4.sin_addr), 1);
	return a;
}

static union address v6(const char *host, uint16_t port, uint32_t scope)
{
	union address a = { .v6 = { .sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_scope_id = scope } };

	cr_assert_eq(inet_pton(AF_INET6, host, &a.v6.sin6_addr), 1);
	return a;
}

Test(address, is_written_as_in_a_configuration)
{
	union address a = v4("192.0.2.7", 7411), b = v6("2001:db8::7", 7411, 0), c = v6("fe80::7", 1, 1), none = { 0 };
	char text[ADDRESS_TEXT];

	cr_expect_str_eq(address_text(&a, text), "192.0.2.7:7411");
	cr_expect_str_eq(address_text(&b, text), "[2001:db8::7]:7411");
	cr_expect_str_eq(address_text(&c, text), "[fe80::7%lo]:1");
	cr_expect_str_eq(address_text(&none, text), "none");
	cr_expect_eq(address_size(&none), 0);
}

Test(address, is_the_same_with_port_and_interface)
{
	union address a = v4("127.0.0.1", 1), b = v4("127.0.0.1", 2), c = v6("::1", 1, 0), d = v6("::1", 1, 1), none = { 0 };

	cr_expect(address_same(&a, &a));
	cr_expect_not(address_same(&a, &b));
	cr_expect_not(address_same(&a, &c));
	cr_expect_not(address_same(&c, &d));
	cr_expect(address_same(&none, &none));
	cr_expect_not(address_same(&none, &a));
	cr_expect(address_is_loopback(&a) && address_is_loopback(&c));
	a = v4("128.0.0.1", 1);
	cr_expect_not(address_is_loopback(&a));
}

Test(address, lists_are_compared_in_any_order)
{
	union address a[ADDRESSES_MAX] = { v4("192.0.2.1", 1), v4("192.0.2.2", 1) }, b[ADDRESSES_MAX] = { a[1], a[0] };

	cr_expect(addresses_same(a, b));
	b[2] = v4("192.0.2.3", 1);
	cr_expect_eq(addresses_count(b), 3);
	cr_expect_not(addresses_same(a, b));
	cr_expect_not(addresses_same(b, a));
	cr_expect(addresses_have(b, &a[0]));
	cr_expect_not(addresses_have(a, &b[2]));
}
