/* SPDX-License-Identifier: Apache-2.0 */
/* config_segment: the configuration as one process hands it to another: the structure, and behind it its entries. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/segment.h"
#include "tools/paxshmd/config/config_internal.h"
#include "tools/paxshmd/config/space.h"

size_t config_bytes(const struct config *c)
{
	return sizeof(*c) + c->n_entries * sizeof(c->entries[0]);
}

void config_write(const struct config *c, void *to)
{
	struct config *copy = to;

	*copy = *c;
	copy->size = sizeof(*c);
	copy->entry_size = sizeof(c->entries[0]);
	copy->entries = NULL;
	if (c->n_entries)
		memcpy(copy + 1, c->entries, c->n_entries * sizeof(c->entries[0]));
}

/* A keeper of 0.2.0 may start this build.
 * Compatibility: ends with 0.4.0. */
static struct config_space entry_from_0_2(const struct config_space_0_2 *old)
{
	struct config_space entry = SPACE_DEFAULTS;

	memcpy(entry.name, old->name, sizeof(entry.name) - 1);
	entry.gid = old->gid;
	entry.locks = old->locks;
	entry.claims = old->claims;
	entry.sessions = old->sessions;
	entry.is_closed = old->is_closed;
	return entry;
}

static int read_entries(struct config *c, const char *bytes, size_t len)
{
	uint32_t n = c->n_entries + c->n_entries_0_2;

	if (c->n_entries_0_2 > ARRAY_LEN(c->entries_0_2) || c->entry_size > sizeof(c->entries[0]) ||
	    (uint64_t)c->n_entries * MAX(c->entry_size, 1) > len)
		return -EPROTO;
	if (!n)
		return 0;
	c->entries = calloc(n, sizeof(c->entries[0]));
	if (!c->entries)
		return -ENOMEM;
	for (uint32_t i = 0; i < c->n_entries; i++)
		memcpy(&c->entries[i], bytes + (size_t)i * c->entry_size, c->entry_size);
	if (!c->n_entries_0_2)
		return 0;
	while (c->n_entries_0_2)
		c->entries[c->n_entries++] = entry_from_0_2(&c->entries_0_2[--c->n_entries_0_2]);
	config_sort_spaces(c);
	return 0;
}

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
		ret->entries = NULL;
		rc = read_entries(ret, (const char *)s.at + size, s.size - size);
	}
	segment_release(&s);
	return rc;
}
