/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/disk/sign_of_life.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "tools/paxshmd/common/files.h"

void sign_of_life_create(const char *directory, uint16_t host, uint64_t incarnation, uint64_t number)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/alive.%u.%" PRIu64 ".%" PRIu64, directory, host, incarnation, number);
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	fd_close(&fd);
}

void sign_of_life_remove(const char *directory, uint16_t host, sign_of_life_found *found, void *context)
{
	DIR *dir = opendir(directory);
	uint64_t incarnation, number;
	uint16_t signer;
	char more;

	if (!dir)
		return;
	(void)posix_fadvise(dirfd(dir), 0, 0, POSIX_FADV_DONTNEED); /* NFS with `nocto` would show a cached listing */
	for (const struct dirent *entry; (entry = readdir(dir));) {
		int fields = sscanf(entry->d_name, "alive.%" SCNu16 ".%" SCNu64 ".%" SCNu64 "%c", &signer, &incarnation,
				    &number, &more);

		if (fields == 3 && (!host || signer == host) && !unlinkat(dirfd(dir), entry->d_name, 0) && found)
			found(context, signer, incarnation);
	}
	closedir(dir);
}
