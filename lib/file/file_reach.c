/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/file/file_reach.h"

#include <linux/limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "lib/base/base.h"
#include "lib/file/mount_table.h"

/* NFS, Lustre, GPFS, BeeGFS, CephFS, PanFS, WekaFS, SMB 1 and 2, GFS2, OCFS2 and AFS, as statfs(2) has them. FUSE is
 * missing, because it is as often local. */
static const uint32_t network_types[] = { NFS_SUPER_MAGIC, 0x0bd00bd0, 0x47504653, 0x19830326, 0x00c36400, 0xaad7aaea,
					  0x18031977,      0xff534d42, 0xfe534d42, 0x01161970, 0x7461636f, 0x5346414f };

/* Describes the file, or else its nearest ancestor that exists. */
static bool look(const char *path, struct stat *st, struct statfs *fs)
{
	char existing[PATH_MAX];

	snprintf(existing, sizeof(existing), "%s", path);
	while (stat(existing, st) || statfs(existing, fs)) {
		char *slash = strrchr(existing, '/');

		if (!slash)
			return false;
		*slash = '\0';
	}
	return true;
}

bool file_is_on_network(const char *path)
{
	struct statfs fs = { 0 };

	(void)look(path, &(struct stat){ 0 }, &fs);
	for (size_t i = 0; i < ARRAY_LEN(network_types); i++)
		if ((uint32_t)fs.f_type == network_types[i])
			return true;
	return false;
}

bool file_is_in_bound_part(const char *path, dev_t container_device)
{
	struct statfs fs;
	struct stat st;

	if (!look(path, &st, &fs) || st.st_dev == container_device || fs.f_type == OVERLAYFS_SUPER_MAGIC ||
	    fs.f_type == TMPFS_MAGIC)
		return false;
	struct mount_table mounts = mount_table_open("/proc/self/mountinfo");
	bool is_part = true;

	for (const struct mount_entry *m; (m = mount_table_next(&mounts));)
		if (m->device == st.st_dev && !strncmp(path, m->point, strlen(m->point)))
			is_part = strcmp(m->root, "/") != 0;
	mount_table_close(&mounts);
	return is_part;
}
