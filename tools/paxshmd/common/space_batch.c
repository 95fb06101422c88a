/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/common/space_batch.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "shm/segment.h"

static size_t size_for(uint64_t n)
{
	return sizeof(struct space_batch) + n * sizeof(struct space_batch_entry);
}

struct space_batch *space_batch_new(uint64_t room)
{
	return calloc(1, size_for(room));
}

int space_batch_to_fd(const struct space_batch *b)
{
	struct segment s;
	int rc = segment_create(&s, "records", align_up(size_for(b->n), 4096));

	if (rc)
		return rc;
	memcpy(s.at, b, size_for(b->n));
	munmap(s.at, s.size);
	return s.fd;
}

struct space_batch *space_batch_from_fd(int fd)
{
	struct space_batch head, *b = NULL;

	if (pread(fd, &head, sizeof(head), 0) == sizeof(head) && head.n <= SPACE_RECORDS_MAX)
		b = space_batch_new(head.n);
	if (b && pread(fd, b, size_for(head.n), 0) != (ssize_t)size_for(head.n)) {
		free(b);
		b = NULL;
	}
	close(fd);
	return b;
}
