/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the frames of guests survive encoding and decoding, and that malformed frames are rejected. */
#include "tools/paxshmd/io/peers/guest_frame.h"

#include <criterion/criterion.h>

#include "lib/base/base.h"

static unsigned char frame[GUEST_FRAME_MAX + 1];
static struct guest_frame got;

Test(guest_frame, the_longest_frame_is_read_back_and_only_with_its_length)
{
	struct guest_frame m = { .kind = MSG_ID_WANTED, .host = GUEST_NO_ID_FREE, .ticket = UINT64_MAX };
	size_t len;

	memset(m.name, 'n', NAME_BYTES - 1);
	len = guest_frame_put(frame, &m);
	cr_assert(guest_frame_get(frame, len, &got));
	cr_expect(got.kind == m.kind && got.host == m.host && got.ticket == m.ticket);
	cr_expect_str_eq(got.name, m.name);
	for (size_t other = WIRE_HEADER; other <= len + 1; other++)
		cr_expect_eq(guest_frame_get(frame, other, &got), other == len);
}

Test(guest_frame, other_kinds_ids_and_names_are_refused)
{
	static const struct guest_frame wrong[] = {
		{ .kind = MSG_ID_WANTED - 1 },
		{ .kind = MSG_ID_RETURNED + 1 },
		{ .kind = MSG_ID, .host = GUEST_NO_ID_FREE + 1 },
		{ .kind = MSG_HOST_NAME, .host = 1, .name = "two\nlines" },
		{ .kind = MSG_HOST_NAME, .host = 1, .label.text = "two\nlines" },
	};

	for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
		cr_expect_not(guest_frame_get(frame, guest_frame_put(frame, &wrong[i]), &got), "frame %zu", i);
}
