/* SPDX-License-Identifier: Apache-2.0 */
/* journal_fuzz: decodes the input as a pool's journal; all records must lie inside the file. A fuzzer cannot guess
 * checksums, so the input is also used as the records of a valid batch, and as the bytes after one. */
#include "tools/paxshmd/disk/journal_format.h"

#define INPUT_MAX 4096u

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

/* Reads all records from a heap copy of exactly `len` bytes, so that the sanitizer sees any overrun. */
static int read_all(const void *bytes, size_t len)
{
	unsigned char *file = malloc(len + !len);
	struct journal_reader reader;
	struct journal_record record;

	ASSERT(file);
	int rc = journal_reader_begin(&reader, 1, memcpy(file, bytes, len), len);

	while (!rc && journal_reader_next(&reader, &record) > 0)
		ASSERT(record.bytes && record.len <= len - (size_t)((const unsigned char *)record.bytes - file));
	free(file);
	return rc;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
	static uint64_t file[(2 * INPUT_MAX + JOURNAL_OVERHEAD) / 8];
	struct journal_batch batch = { .w = writer_on(file, sizeof(file)), .journal = 1 };

	len = MIN(len, INPUT_MAX);
	read_all(bytes, len);
	journal_batch_begin(&batch);
	put_bytes(&batch.w, bytes, len / 8 * 8);
	journal_batch_end(&batch, 0);
	ASSERT(read_all(file, batch.w.len) == 0);
	put_bytes(&batch.w, bytes, len);
	read_all(file, batch.w.len);
	return 0;
}
