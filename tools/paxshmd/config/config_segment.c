/* SPDX-License-Identifier: Apache-2.0 */
/* config_segment: the configuration as one process hands it to another. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "shm/segment.h"
#include "tools/paxshmd/config/config.h"

int config_from_segment(struct config *ret, int fd)
{
	struct segment s = SEGMENT_NONE;
	int rc = segment_map(&s, fd, false, false);
	uint32_t size;

	if (rc) {
		close(fd);
		return rc;
	}
	size = s.size < CONFIG_SIZE_LEAST ? 0 : ((struct config *)s.at)->size;
	if (size < CONFIG_SIZE_LEAST || size > sizeof(*ret) || size > s.size) {
		rc = -EPROTO;
	} else {
		memset(ret, 0, sizeof(*ret));
		memcpy(ret, s.at, size);
	}
	segment_release(&s);
	return rc;
}
