/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/disk/era_file_format.h"

#include "lib/base/base.h"

#define MAGIC_1 0x3144524358415053ull /* "SPAXCRD1" read as a little-endian word: the last byte is the version */
#define MAGIC 0x3244524358415053ull

void era_file_encode(const struct era_entry *r, unsigned char ret[ERA_ENTRY_BYTES])
{
	struct writer w = writer_on(ret, ERA_ENTRY_BYTES);

	put_u64(&w, MAGIC);
	put_u64(&w, r->writes);
	put_u64(&w, r->cluster);
	put_u64(&w, r->history);
	put_u64(&w, r->boot);
	put_u32(&w, r->host);
	put_u32(&w, r->era);
	put_u64(&w, r->machine);
	put_u64(&w, r->voters.version);
	for (unsigned i = 0; i < VOTERS_MAX; i++) /* unused entries are 0 */
		put_u16(&w, i < r->voters.n ? r->voters.voters[i] : 0);
	put_u16(&w, 0);
	put_u64(&w, 0);
	put_u64(&w, hash_bytes(MAGIC, ret, w.len));
	ASSERT(w.ok && w.len == ERA_ENTRY_BYTES);
}

static bool get_voters(struct reader *r, struct voter_list *ret)
{
	ret->version = get_u64(r);
	for (unsigned i = 0; i < VOTERS_MAX; i++) {
		ret->voters[i] = get_u16(r);
		ret->n += ret->voters[i] != 0;
	}
	return get_u16(r) == 0 && get_u64(r) == 0 && voter_list_valid(ret);
}

bool era_file_decode(const unsigned char bytes[ERA_ENTRY_BYTES], struct era_entry *ret)
{
	struct reader r = reader_on(bytes, ERA_ENTRY_BYTES);
	uint64_t magic = get_u64(&r);
	struct era_entry found = {
		.writes = get_u64(&r), .cluster = get_u64(&r), .history = get_u64(&r), .boot = get_u64(&r)
	};
	bool ours = magic == MAGIC || magic == MAGIC_1;

	found.host = get_u32(&r);
	found.era = get_u32(&r);
	if (magic == MAGIC_1)
		found.voters_hash = get_u64(&r);
	found.machine = get_u64(&r);
	if (magic == MAGIC && !get_voters(&r, &found.voters))
		ours = false;
	size_t hashed = r.at;

	if (!ours || get_u64(&r) != hash_bytes(magic, bytes, hashed))
		return false;
	*ret = found;
	return true;
}

static bool is_newer(const struct era_entry *a, const struct era_entry *b)
{
	return a->writes > b->writes;
}

int era_file_newest(const unsigned char *file, size_t len, struct era_entry *ret)
{
	int newest = -1;
	struct era_entry r;

	for (int place = 0; place < 2 && len >= (size_t)place * ERA_FILE_PLACE + ERA_ENTRY_BYTES; place++) {
		if (!era_file_decode(file + (size_t)place * ERA_FILE_PLACE, &r) || (newest >= 0 && !is_newer(&r, ret)))
			continue;
		*ret = r;
		newest = place;
	}
	return newest;
}
