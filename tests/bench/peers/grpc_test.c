/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>

#include "bench/peers/grpc.h"

Test(grpc, fields_are_read_as_they_were_written)
{
	struct proto m = { 0 }, bytes;

	proto_put_bytes(&m, 1, "key", 3);
	proto_put_number(&m, 2, UINT64_MAX);
	proto_put_number(&m, 20, 300);
	cr_assert_eq(proto_number(&m, 2), UINT64_MAX);
	cr_assert_eq(proto_number(&m, 20), 300);
	cr_assert_eq(proto_number(&m, 3), 0);
	proto_bytes(&m, 1, &bytes);
	cr_assert_eq(bytes.length, 3);
	cr_assert_arr_eq(bytes.bytes, "key", 3);
}

Test(grpc, a_field_that_is_cut_off_is_absent)
{
	struct proto m = { 0 }, bytes;

	proto_put_bytes(&m, 1, "key", 3);
	m.length--;
	proto_bytes(&m, 1, &bytes);
	cr_assert_eq(bytes.length, 0);

	m.length = 0;
	proto_put_number(&m, 1, 300);
	m.length--;
	cr_assert_eq(proto_number(&m, 1), 0);
}
