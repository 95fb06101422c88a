/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/disk/journal_format.h"

#include <errno.h>

#include "lib/base/version.h"

#define MAGIC "paxshm-journal\n"

struct file_head {
	char magic[sizeof(MAGIC)];
	uint64_t version;
	char release[JOURNAL_RELEASE_BYTES];
};

struct batch_head {
	uint64_t checksum; /* of the rest of the batch */
	uint64_t offset, len, level;
};

#define RECORD_HEAD offsetof(struct journal_record, bytes)

static_assert(sizeof(struct file_head) == 64 && sizeof(struct batch_head) == 32 && RECORD_HEAD == 32, "the format");

static uint64_t checksum(uint64_t journal, const unsigned char *batch, uint64_t records_len)
{
	return hash_bytes(journal, batch + sizeof(uint64_t),
			  sizeof(struct batch_head) - sizeof(uint64_t) + records_len);
}

/* ---- writing ---- */

static size_t head_at(const struct journal_batch *b)
{
	return b->offset ? 0 : sizeof(struct file_head);
}

void journal_batch_begin(struct journal_batch *b)
{
	static const struct file_head head = { MAGIC, JOURNAL_VERSION, PAXSHM_VERSION };

	b->w = writer_on(b->w.bytes, b->w.cap);
	put_bytes(&b->w, &head, head_at(b));
	put_bytes(&b->w, &(struct batch_head){ 0 }, sizeof(struct batch_head));
}

void *journal_batch_add(struct journal_batch *b, const struct journal_record *record)
{
	uint64_t padded = align_up(record->len, 8);
	unsigned char *place;

	put_bytes(&b->w, record, RECORD_HEAD);
	b->w.ok &= padded <= b->w.cap - b->w.len;
	if (!b->w.ok)
		return NULL;
	place = b->w.bytes + b->w.len;
	b->w.len += padded;
	memset(place + record->len, 0, padded - record->len);
	return record->bytes ? memcpy(place, record->bytes, record->len) : place;
}

bool journal_batch_is_empty(const struct journal_batch *b)
{
	return b->w.len == head_at(b) + sizeof(struct batch_head);
}

void journal_batch_end(struct journal_batch *b, uint32_t level)
{
	struct batch_head *head = (struct batch_head *)(b->w.bytes + head_at(b));

	ASSERT(b->w.ok);
	*head = (struct batch_head){ .offset = b->offset + head_at(b),
				     .len = b->w.len - head_at(b) - sizeof(*head),
				     .level = level };
	head->checksum = checksum(b->journal, (const unsigned char *)head, head->len);
}

/* ---- reading ---- */

/* Returns the batch at `offset`, or NULL if no valid batch begins there. */
static const struct batch_head *batch_at(const struct reader *file, uint64_t journal, size_t offset)
{
	const struct batch_head *head = (const struct batch_head *)(file->bytes + offset);

	if (file->len - offset < sizeof(*head) || head->offset != offset || head->len % 8 ||
	    head->len > file->len - offset - sizeof(*head))
		return NULL;
	return head->checksum == checksum(journal, file->bytes + offset, head->len) ? head : NULL;
}

int journal_reader_begin(struct journal_reader *ret, uint64_t journal, const void *bytes, size_t len)
{
	struct reader file = reader_on(bytes, len);
	const struct file_head *head = (const struct file_head *)get_bytes(&file, sizeof(*head));
	size_t end = file.at;

	*ret = (struct journal_reader){ .batches = file };
	if (!head || memcmp(head->magic, MAGIC, sizeof(MAGIC)) != 0 || !head->version)
		return -EBADMSG;
	memcpy(ret->release, head->release, sizeof(ret->release) - 1);
	if (head->version > JOURNAL_VERSION)
		return -EPROTONOSUPPORT;
	for (const struct batch_head *b; (b = batch_at(&file, journal, end)); end += sizeof(*b) + b->len)
		ret->level = (uint32_t)MAX(ret->level, MIN(b->level, UINT32_MAX));
	for (size_t at = end; at < len; at += 8)
		if (batch_at(&file, journal, at))
			return -EBADMSG;
	ret->batches.len = end;
	ret->is_torn = end < len;
	return end > file.at ? 0 : -EBADMSG; /* a journal without a complete batch is invalid */
}

int journal_reader_next(struct journal_reader *r, struct journal_record *ret)
{
	const unsigned char *head;

	while (!reader_left(&r->records)) {
		const struct batch_head *b = (const struct batch_head *)get_bytes(&r->batches, sizeof(*b));

		if (!b)
			return 0;
		const unsigned char *records = get_bytes(&r->batches, b->len);

		if (!records)
			return -EBADMSG;
		r->records = reader_on(records, b->len);
	}
	head = get_bytes(&r->records, RECORD_HEAD);
	if (!head)
		return -EBADMSG;
	memcpy(ret, head, RECORD_HEAD);
	if (ret->len > reader_left(&r->records))
		return -EBADMSG;
	ret->bytes = get_bytes(&r->records, align_up(ret->len, 8));
	return 1;
}
