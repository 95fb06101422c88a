/* SPDX-License-Identifier: Apache-2.0 */
/* config_segment: the configuration as one process hands it to another: the structure, and behind it its entries. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/segment.h"
#include "tools/paxshmd/config/config.h"

static_assert(offsetof(struct config, keys) ==
	      offsetof(struct config, hosts) + CONFIG_HOSTS * sizeof(struct config_host));

size_t config_bytes(const struct config *c)
{
	return sizeof(*c) + c->n_entries * sizeof(c->entries[0]);
}

/* The empty host that ends the list counts, because readers look at it. */
size_t config_gap(const struct config *c)
{
	return offsetof(struct config, hosts) + MIN(config_known_hosts(c) + 1, CONFIG_HOSTS) * sizeof(c->hosts[0]);
}

/* `size` is that of the structure in the build that has written `from`. */
static void assign(struct config *to, const struct config *from, size_t size)
{
	const size_t rest = offsetof(struct config, keys);

	memset(to, 0, config_gap(to));
	memcpy(to, from, config_gap(from));
	memcpy((char *)to + rest, (const char *)from + rest, size - rest);
	memset((char *)to + size, 0, sizeof(*to) - size);
}

void config_assign(struct config *to, const struct config *from)
{
	assign(to, from, sizeof(*from));
}

void config_write(const struct config *c, void *to)
{
	struct config *copy = to;

	config_assign(copy, c);
	copy->size = sizeof(*c);
	copy->entry_size = sizeof(c->entries[0]);
	copy->entries = NULL;
	if (c->n_entries)
		memcpy(copy + 1, c->entries, c->n_entries * sizeof(c->entries[0]));
}

static int read_entries(struct config *c, const char *bytes, size_t len)
{
	if (c->entry_size > sizeof(c->entries[0]) || (uint64_t)c->n_entries * MAX(c->entry_size, 1) > len)
		return -EPROTO;
	if (!c->n_entries)
		return 0;
	c->entries = calloc(c->n_entries, sizeof(c->entries[0]));
	if (!c->entries)
		return -ENOMEM;
	for (uint32_t i = 0; i < c->n_entries; i++)
		memcpy(&c->entries[i], bytes + (size_t)i * c->entry_size, c->entry_size);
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
	if (size < CONFIG_SIZE_LEAST || size > sizeof(*ret) || size > s.size ||
	    ((struct config *)s.at)->n_hosts > CONFIG_HOSTS) {
		rc = -EPROTO;
	} else {
		assign(ret, s.at, size);
		ret->entries = NULL;
		rc = read_entries(ret, (const char *)s.at + size, s.size - size);
	}
	segment_release(&s);
	return rc;
}
