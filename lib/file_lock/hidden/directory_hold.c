/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/directory_hold.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "lib/base/base.h"

/* A directory opens only for reading, and its locks need no daemon. Even a reader locks it as a writer, because read
 * locks alone cannot tell the two apart. */
static int lock_directory(const struct range_request *request, enum byte_range_purpose purpose, struct byte_range *ret)
{
	*ret = (struct byte_range){ .mount = { .kind = MOUNT_LOCAL, .has_locks = true },
				    .service = hash_mix(request->service.id),
				    .purpose = purpose,
				    .is_read_only = true,
				    .is_on_directory = true };
	int fd = open(request->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0)
		return -errno;
	int rc = byte_range_lock(ret, fd);

	close(fd);
	return rc;
}

int directory_hold_take(const struct range_request *request, struct range_hold **ret)
{
	struct range_hold *h = calloc(1, sizeof(*h) + 1);

	*ret = h;
	if (!h)
		return -ENOMEM;
	h->process = getpid();
	return lock_directory(request, BYTE_RANGE_HOLD, &h->range);
}

bool directory_hold_is_taken(const struct range_request *request)
{
	struct byte_range range;
	int rc = lock_directory(request, BYTE_RANGE_TEST, &range);

	byte_range_unlock(&range);
	return rc == -EBUSY;
}
