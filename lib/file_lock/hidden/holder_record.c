/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/holder_record.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"

#define RECORDS 127u

static const char magic[16] = "paxshm-locks 1\n";

struct contents {
	char magic[sizeof(magic)];
	uint8_t needs_holder_files, reserved[15];
	struct holder_record records[RECORDS];
};

static_assert(sizeof(struct contents) == 4096, "a stored format");

static int write_at(int fd, const void *bytes, size_t len, size_t offset)
{
	return pwrite(fd, bytes, len, (off_t)offset) < 0 ? -errno : 0;
}

/* This writes the magic text into an empty file, unless that has several names: it could be somebody's data file. */
int holder_record_read(int fd, uint64_t file, struct holder_records *ret)
{
	struct contents found = { 0 };
	ssize_t len = pread(fd, &found, sizeof(found), 0);
	struct stat st;

	if (len < 0)
		return -errno;
	*ret = (struct holder_records){ 0 };
	if (len == 0)
		ret->is_ours = fstat(fd, &st) == 0 && st.st_nlink == 1 && write_at(fd, magic, sizeof(magic), 0) == 0;
	else if (!memcmp(found.magic, magic, sizeof(magic)))
		*ret = (struct holder_records){ true, found.needs_holder_files, found.records[file % RECORDS] };
	return 0;
}

int holder_record_write(int fd, const struct holder_record *record)
{
	size_t offset = offsetof(struct contents, records) + record->file % RECORDS * sizeof(*record);

	return write_at(fd, record, sizeof(*record), offset);
}

int holder_record_demand_holder_files(int fd)
{
	return write_at(fd, "\1", 1, offsetof(struct contents, needs_holder_files));
}
