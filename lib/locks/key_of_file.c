/* SPDX-License-Identifier: Apache-2.0 */
/* key_of_file: the calls with which a program turns a path into a key. lib/file/file_key.h has the format. */
#include <errno.h>

#include "lib/file/file_key.h"
#include "lib/file/file_system.h"
#include "lib/file/path.h"
#include "lib/private.h"

static_assert(PAXSHM_FILE_KEY_BYTES == FILE_KEY_BYTES && FILE_KEY_BYTES - 1 <= PAXSHM_VALUE_KEY_MAX,
	      "a file can have a value");

int paxshm_file_key(const char *path, char ret_key[PAXSHM_FILE_KEY_BYTES])
{
	char resolved[PATH_MAX];
	int rc = path && ret_key ? path_resolve(path, resolved) : -EINVAL;

	if (rc == 0)
		rc = file_key_remember(resolved);
	return rc < 0 ? rc : file_key_make(resolved, ret_key);
}

void paxshm_take_for_path(const char *key)
{
	if (*key && *key != '/')
		(void)file_key_remember(key);
}

void paxshm_renounce_posix_locks(void)
{
	file_system_renounce_posix_locks();
}
