/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/disk/ledger_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/disk/era_file.h"
#include "tools/paxshmd/spaces/config/space.h"

#define MAGIC 0x3147455258415053ull /* "SPAXREG1" read as a little-endian word: the last byte is the version */
#define HEAD_BYTES 32u
#define RECORD_BYTES 28u
#define HASH_BYTES 8u

static size_t size_for(uint64_t n)
{
	return HEAD_BYTES + n * RECORD_BYTES + HASH_BYTES;
}

static uint64_t hash_of_cluster(const struct config *site)
{
	return hash_bytes(1, site->cluster, strlen(site->cluster));
}

static void encode(const struct config *site, const struct space_batch *all, unsigned char *ret)
{
	struct writer w = writer_on(ret, size_for(all->n));

	put_u64(&w, MAGIC);
	put_u64(&w, hash_of_cluster(site));
	put_u32(&w, site->hosts[site->self].id);
	put_u32(&w, (uint32_t)all->n);
	put_u64(&w, all->complete_for);
	for (uint64_t i = 0; i < all->n; i++) {
		const struct space_record *record = &all->at[i].record;

		put_u64(&w, record->space);
		put_u64(&w, record->ballot);
		put_u32(&w, record->generation);
		put_u32(&w, record->locks);
		put_u32(&w, record->era);
	}
	put_u64(&w, hash_bytes(MAGIC, ret, w.len));
	ASSERT(w.ok && w.len == size_for(all->n));
}

static bool get_records(struct reader *r, struct space_batch *all, uint32_t n)
{
	for (uint64_t before = 0; all->n < n; all->n++) {
		struct space_record *record = &all->at[all->n].record;

		record->space = get_u64(r);
		record->ballot = get_u64(r);
		record->generation = get_u32(r);
		record->locks = get_u32(r);
		record->era = get_u32(r);
		if (record->space <= before)
			return false;
		before = record->space;
	}
	return true;
}

int ledger_file_decode(const struct config *site, const unsigned char *bytes, size_t len, struct space_batch **ret)
{
	struct reader r = reader_on(bytes, len);
	bool is_ours = get_u64(&r) == MAGIC && get_u64(&r) == hash_of_cluster(site) &&
		       get_u32(&r) == site->hosts[site->self].id;
	uint32_t n = get_u32(&r);
	struct space_batch *all;

	if (!is_ours || n > SPACE_RECORDS_MAX || len != size_for(n))
		return -EBADMSG;
	all = space_batch_new(n);
	if (!all)
		return -ENOMEM;
	all->complete_for = get_u64(&r);
	if (!get_records(&r, all, n) || get_u64(&r) != hash_bytes(MAGIC, bytes, len - HASH_BYTES)) {
		free(all);
		return -EBADMSG;
	}
	*ret = all;
	return 0;
}

/* ---- the disk ---- */

/* Builds the paths of the directory and the ledger file. Hosts may share the directory, so each has its own file. Its
 * name contains a dot, so it cannot collide with a space's directory. */
static int locate(const struct config *site, char directory[PATH_MAX], char path[PATH_MAX])
{
	char name[NAME_MAX];

	era_file_name(site, "register", name);
	snprintf(directory, PATH_MAX, "%s/" SPACE_DIRECTORY, site->state);
	return snprintf(path, PATH_MAX, "%s/%s", directory, name) < PATH_MAX ? 0 : -ENAMETOOLONG;
}

static int read_open(const struct config *site, int fd, struct space_batch **ret)
{
	size_t cap = size_for(SPACE_RECORDS_MAX) + 1;
	unsigned char *bytes = malloc(cap);
	ssize_t len = bytes ? read(fd, bytes, cap) : -1;
	int rc = len < 0 ? -errno : ledger_file_decode(site, bytes, (size_t)len, ret);

	free(bytes);
	return rc;
}

int ledger_file_read(const struct config *site, struct space_batch **ret, char path[PATH_MAX])
{
	char directory[PATH_MAX];
	int fd, rc = locate(site, directory, path);

	if (rc)
		return rc;
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0)
		return -errno;
	files_sync_directory(directory); /* the writer may have been killed before it synced the directory */
	rc = read_open(site, fd, ret);
	close(fd);
	return rc;
}

int ledger_file_write(const struct config *site, const struct space_batch *all, char path[PATH_MAX])
{
	char directory[PATH_MAX], why[CONFIG_WHY];
	unsigned char *bytes;
	int rc = locate(site, directory, path);

	if (rc || (rc = files_make_directory(directory, 0755, why)))
		return rc;
	bytes = malloc(size_for(all->n));
	if (!bytes)
		return -ENOMEM;
	encode(site, all, bytes);
	rc = files_replace(path, bytes, size_for(all->n));
	free(bytes);
	return rc;
}
