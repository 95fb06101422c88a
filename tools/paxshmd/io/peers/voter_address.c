/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/peers/voter_address.h"

#include "lib/base/base.h"

#define IP_V4 4u
#define IP_V6 6u

static void put_address(struct writer *w, const union address *a)
{
	if (a->any.sa_family == AF_INET) {
		put_u8(w, IP_V4);
		put_u16(w, ntohs(a->v4.sin_port));
		put_bytes(w, &a->v4.sin_addr, sizeof(a->v4.sin_addr));
	} else if (!a->v6.sin6_scope_id) {
		put_u8(w, IP_V6);
		put_u16(w, ntohs(a->v6.sin6_port));
		put_bytes(w, &a->v6.sin6_addr, sizeof(a->v6.sin6_addr));
	}
}

size_t voter_address_put(unsigned char frame[VOTER_ADDRESS_FRAME_MAX], const struct voter_address *m)
{
	unsigned char body[VOTER_ADDRESS_BODY_MAX];
	struct writer w = writer_on(body, sizeof(body));

	put_u8(&w, (uint8_t)m->kind);
	put_u16(&w, m->host);
	for (unsigned i = 0; i < addresses_count(m->addresses); i++)
		put_address(&w, &m->addresses[i]);
	return frame_wrap(frame, VOTER_ADDRESS_FRAME_MAX, &w);
}

static bool get_address(struct reader *r, union address *ret)
{
	uint8_t version = get_u8(r);
	in_port_t port = htons(get_u16(r));
	size_t size = version == IP_V4 ? sizeof(ret->v4.sin_addr) : sizeof(ret->v6.sin6_addr);
	const unsigned char *bytes = get_bytes(r, size);

	if (!r->ok || !port || (version != IP_V4 && version != IP_V6))
		return false;
	if (version == IP_V4) {
		ret->v4 = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = port };
		memcpy(&ret->v4.sin_addr, bytes, size);
	} else {
		ret->v6 = (struct sockaddr_in6){ .sin6_family = AF_INET6, .sin6_port = port };
		memcpy(&ret->v6.sin6_addr, bytes, size);
	}
	return true;
}

bool voter_address_get(const unsigned char *frame, size_t len, struct voter_address *ret)
{
	struct reader r;
	uint8_t kind = frame_open(frame, len, &r);

	if (!(frame_flags(kind) & FRAME_FOR_PEER_LIST))
		return false;
	*ret = (struct voter_address){ .kind = kind, .host = get_u16(&r) };
	for (unsigned i = 0; kind == MSG_ADDRESS && i < ADDRESSES_MAX && reader_left(&r); i++)
		if (!get_address(&r, &ret->addresses[i]))
			return false;
	return reader_done(&r);
}
