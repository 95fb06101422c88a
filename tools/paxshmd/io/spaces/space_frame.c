/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/spaces/space_frame.h"

#include "lib/base/base.h"
#include "shm/layout.h"
#include "shm/table/table.h"

void space_frame_put(unsigned char frame[SPACE_FRAME_SIZE], const struct space_frame *m)
{
	unsigned char body[SPACE_FRAME_SIZE - WIRE_HEADER];
	struct writer w = writer_on(body, sizeof(body));
	int len;

	put_u8(&w, (uint8_t)m->kind);
	put_u8(&w, (uint8_t)m->answer);
	put_u16(&w, m->host);
	put_u32(&w, m->locks);
	put_u64(&w, m->space);
	len = wire_put_agent(frame, SPACE_FRAME_SIZE, body, w.len);
	ASSERT(len == SPACE_FRAME_SIZE);
}

bool space_frame_get(const unsigned char *frame, size_t len, struct space_frame *ret)
{
	struct reader r = reader_on(frame + WIRE_HEADER, len - WIRE_HEADER);
	uint8_t kind = get_u8(&r), answer = get_u8(&r);

	if (kind < MSG_SPACE_WANTED || kind > MSG_SPACES_TOLD || wire_type_of(frame) != WIRE_AGENT ||
	    answer > SPACE_VOTERS_DIFFER)
		return false;
	*ret = (struct space_frame){ .kind = kind, .answer = answer, .host = get_u16(&r) };
	ret->locks = get_u32(&r);
	ret->space = get_u64(&r);
	return reader_done(&r) && ret->host < HOSTS_MAX && ret->locks <= TABLE_ROWS_MAX &&
	       (ret->locks || (answer != SPACE_EXISTS && answer != SPACE_NEW));
}
