/* SPDX-License-Identifier: Apache-2.0 */
/* slow_nfs: preloaded, it makes a tmpfs look like an NFS mount on which each sync takes 2 ms. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

int fsync(int fd __attribute__((unused)))
{
	return usleep(2000);
}

int fdatasync(int fd)
{
	return fsync(fd);
}

int statfs(const char *path, struct statfs *ret)
{
	int rc = ((__typeof__(statfs) *)dlsym(RTLD_NEXT, "statfs"))(path, ret);

	if (rc == 0 && ret->f_type == TMPFS_MAGIC)
		ret->f_type = NFS_SUPER_MAGIC;
	return rc;
}

FILE *fopen(const char *path, const char *mode)
{
	static char drivers[] = "nodev\tnfs\n";

	if (strcmp(path, "/proc/filesystems") == 0)
		return fmemopen(drivers, strlen(drivers), "r");
	return ((__typeof__(fopen) *)dlsym(RTLD_NEXT, "fopen"))(path, mode);
}
