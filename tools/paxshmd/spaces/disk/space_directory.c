/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/disk/space_directory.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "lib/base/base.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/disk/era_file.h"
#include "tools/paxshmd/disk/founding_mark.h"
#include "tools/paxshmd/spaces/config/space.h"
#include "tools/paxshmd/spaces/disk/space_size.h"

static struct config of_space; /* large */

int space_directory_list(const struct config *site, void (*visit)(void *context, const char *name), void *context)
{
	char path[PATH_MAX];
	const struct dirent *entry;
	DIR *directory;
	int rc;

	snprintf(path, sizeof(path), "%s/" SPACE_DIRECTORY, site->state);
	directory = opendir(path);
	while (directory && (errno = 0, entry = readdir(directory)))
		if (space_id(entry->d_name))
			visit(context, entry->d_name);
	rc = errno == ENOENT ? 0 : -errno;
	if (directory)
		closedir(directory);
	return rc;
}

/* Sets of_space to the configuration of the space `name`. The state directory is built from `name`, because the
 * configuration may no longer declare the space. Returns false if the path is too long. */
static bool enter(const struct config *site, const char *name)
{
	int len;

	space_configure(&of_space, site, space_id(name));
	len = snprintf(of_space.state, sizeof(of_space.state), "%s/" SPACE_DIRECTORY "/%s", site->state, name);
	return (size_t)len < sizeof(of_space.state);
}

bool space_directory_read(const struct config *site, const char *name, struct space_batch_entry *ret)
{
	char path[PATH_MAX], why[CONFIG_WHY];
	struct era_entry self, found;
	uint32_t locks;
	int rc;

	if (!enter(site, name) || era_file_begin(&of_space, &self, path))
		return false;
	rc = era_file_read(path, &self, &found);
	if (!rc && !founding_mark_find(&of_space, path, why))
		return false;
	locks = space_size_read(&of_space);
	*ret = (struct space_batch_entry){ .has_era_file = rc > 0 };
	ret->record = (struct space_record){ .space = of_space.space,
					     .generation = 1,
					     .locks = locks ? locks : of_space.locks,
					     .era = rc > 0 ? found.era : 0 };
	return true;
}

/* Derives a space's history id from the site's. So all voters that create the space choose the same one, even two
 * majorities with a power cut between them. */
static uint64_t history_of(uint64_t site_history, uint64_t space)
{
	return hash_mix(site_history ^ hash_mix(space)) | 1;
}

int space_directory_seed(const struct config *site, const struct space_record *record, uint64_t site_history,
			 const struct voter_list *voters, char *why)
{
	char path[PATH_MAX];
	struct era_entry seed, found;
	int rc;

	space_configure(&of_space, site, record->space);
	of_space.locks = record->locks;
	rc = space_size_write(&of_space, why);
	if (rc)
		return rc;
	rc = era_file_begin(&of_space, &seed, path);
	/* An unreadable era file is not replaced, because it may name any era. */
	if (!rc && (rc = era_file_read(path, &seed, &found)) >= 0) {
		seed.history = rc && found.history ? found.history : history_of(site_history, record->space);
		seed.era = record->era;
		seed.voters = *voters;
		rc = era_file_write(path, &seed);
	}
	return rc ? because(why, rc, "%s: cannot write this file: %s", path, strerror(-rc)) : 0;
}
