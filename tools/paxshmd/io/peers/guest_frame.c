/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/peers/guest_frame.h"

#include "lib/base/base.h"

size_t guest_frame_put(unsigned char frame[GUEST_FRAME_MAX], const struct guest_frame *m)
{
	unsigned char body[GUEST_FRAME_MAX - WIRE_HEADER];
	struct writer w = writer_on(body, sizeof(body));
	size_t name_len = strnlen(m->name, NAME_BYTES - 1);

	put_u8(&w, (uint8_t)m->kind);
	put_u16(&w, m->host);
	put_u64(&w, m->ticket);
	put_u8(&w, (uint8_t)name_len);
	put_bytes(&w, m->name, name_len);
	if (m->kind == MSG_HOST_NAME)
		guest_label_put(&w, &m->label);
	return frame_wrap(frame, GUEST_FRAME_MAX, &w);
}

/* Rejects blanks and control characters, because names are printed on terminals. */
static bool is_printable(const unsigned char *name, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (name[i] <= ' ' || name[i] == 127)
			return false;
	return true;
}

bool guest_frame_get(const unsigned char *frame, size_t len, struct guest_frame *ret)
{
	struct reader r;
	uint8_t kind = frame_open(frame, len, &r), name_len;
	const unsigned char *name;

	if (!(frame_flags(kind) & FRAME_FOR_GUESTS))
		return false;
	*ret = (struct guest_frame){ .kind = kind, .host = get_u16(&r) };
	ret->ticket = get_u64(&r);
	name_len = get_u8(&r);
	name = get_bytes(&r, name_len);
	if (kind == MSG_HOST_NAME)
		ret->label = guest_label_get(&r);
	if (!reader_done(&r) || ret->host > GUEST_NO_ID_FREE || name_len >= NAME_BYTES || !is_printable(name, name_len))
		return false;
	memcpy(ret->name, name, name_len);
	return true;
}
