/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/plain_key.h"

#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/print.h"
#include "lib/file/file_key.h"
#include "lib/job/cluster_kind.h"
#include "tools/paxctl/common/escape.h"

/* flock(1) creates its file and paxctl does not, so the usual spellings of a lock file count even if there is none. */
static bool names_file(const char *key)
{
	return fnmatch("@(./*|../*|*.lock)", key, FNM_EXTMATCH) == 0 || access(key, F_OK) == 0;
}

/* Of two users who update a file, at least one does not own it, and so is refused. */
static bool is_file_of_colleague(const char *key)
{
	struct stat st;

	return stat(key, &st) == 0 && st.st_uid != geteuid() && access(key, W_OK) == 0;
}

/* In `paxctl lock backup -- ./backup`, the key names the work, and no data. */
static bool names_command(const struct lock_options *options, const char *key)
{
	return options->argv && options->argv[0] && strcmp(basename(options->argv[0]), key) == 0;
}

/* Returns who could use the file of this key without being excluded, or NULL. */
static const char *who_is_not_excluded(paxshm_session *s, const char *key)
{
	struct paxshm_status status = PAXSHM_INIT(status);

	if (paxshm_status(s, 0, &status) < 0)
		return NULL;
	enum cluster_kind kind = cluster_kind(status.cluster);

	if (kind == CLUSTER_OF_JOB && names_file(key) && !job_is_private(s))
		return "other jobs";
	if (kind == CLUSTER_OF_POOL && is_file_of_colleague(key))
		return "the file's owner";
	return NULL;
}

bool plain_key_is_refused(paxshm_session *s, const struct lock_options *options)
{
	char text[ESCAPED_MAX];

	/* The first keys are those of -j. flock(1) has no semaphores, so nobody expects them to be paths. */
	for (unsigned i = options->permits; i <= options->n_also && !options->is_name; i++) {
		const char *key = lock_options_key(options, i);

		if (key_is_of_file(key, strlen(key)) || names_command(options, key))
			continue;
		const char *who = who_is_not_excluded(s, key);

		if (who) {
			print_error(
				"paxctl: %s: this is a relative path, but as a plain key it would not exclude %s; add "
				"--file, or choose a key that names no file\n",
				escape_key(key, strlen(key), text), who);
			return true;
		}
	}
	return false;
}
