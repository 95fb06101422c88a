/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/plain_key.h"

#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/file/file_key.h"
#include "lib/job/cluster_kind.h"
#include "lib/private.h"
#include "tools/paxctl/common/capacity.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/supervise/enclosing.h"

/* flock(1) creates its file and paxctl does not, so the usual spellings of a lock file count even if there is none. */
static bool names_file(const char *key)
{
	return fnmatch("@(./*|../*|*.lock)", key, FNM_EXTMATCH) == 0 || access(key, F_OK) == 0;
}

/* Returns whether the key names another user's file that this user may write. If two users update a file under a plain
 * key, their locks do not exclude each other. At least one of them does not own the file, and this test refuses that
 * one. */
static bool is_file_of_colleague(const char *key)
{
	struct stat st;

	return stat(key, &st) == 0 && st.st_uid != geteuid() && access(key, W_OK) == 0;
}

/* Returns whether the key is the command's name, as in `paxctl lock backup -- ./backup`. Such a key stands for the
 * work, and not for a file with data. */
static bool names_command(const struct lock_options *options, const char *key)
{
	return options->argv && options->argv[0] && strcmp(basename(options->argv[0]), key) == 0;
}

static int refuse(const char *text)
{
	print_error(
		"paxctl: %s: this is a relative path, but as a plain key it would not exclude the file's owner; add "
		"--file, or choose a key that names no file\n",
		text);
	return EXIT_USAGE;
}

static bool is_of_pool(paxshm_session *s)
{
	struct paxshm_status status = PAXSHM_INIT(status);

	return paxshm_status(s, 0, &status) == 0 && cluster_kind(status.cluster) == CLUSTER_OF_POOL;
}

/* In `paxctl lock KEY paxctl job paxctl lock KEY`, the twin would wait forever for the outer lock, which already keeps
 * all others out. So the jobs below that lock use another key, with which they exclude each other. */
static void name_plain_twin(paxshm_session *job, const char *key, struct twin *twin)
{
	bool is_nested = enclosing_holds_around_job(job, twin->s, key);

	print_into(twin->key, sizeof(twin->key), "%s%s", is_nested ? "nested:" : "", key);
}

/* Jobs without a home share nothing but the locks of files. So their twin is the lock of a file beside the key's, which
 * never exists. Its name depends on the key's spelling, because different keys must stay different locks. */
static int name_file_twin(const char *key, struct twin *twin)
{
	char path[PATH_MAX];
	int directory_len = (int)(basename(key) - key);

	print_into(path, sizeof(path), "%.*s.paxshm-key-%016" PRIx64, directory_len, key,
		   hash_bytes(0, key, strlen(key)));
	return paxshm_file_key(path, twin->key);
}

/* Makes the handle of a key's twin, in the session with which the job `s` locks files. Returns an exit status. */
static int open_twin(paxshm_session *s, struct lock_options *options, const char *key, const char *text,
		     struct twin *ret)
{
	int rc = paxshm_files_session(s, &options->how.deadline_ns, &ret->s);

	if (rc < 0) {
		print_error("paxctl: %s: this key names a file: %s%s\n", text, rc == -ETIMEDOUT ? "timed out: " : "",
			    open_error_text(rc));
		return EXIT_NO_AGENT;
	}
	bool has_home = ret->s != s;
	bool excludes_only_this_user = !has_home || is_of_pool(ret->s);

	if (excludes_only_this_user && is_file_of_colleague(key))
		return refuse(text);
	if (has_home) {
		name_plain_twin(s, key, ret);
	} else {
		rc = name_file_twin(key, ret);
		if (rc < 0)
			return fail(text, rc);
	}
	rc = paxshm_lock_ref(ret->s, ret->key, strlen(ret->key), &ret->handle);
	if (rc < 0)
		return fail_for_room(ret->s, text, rc);
	return 0;
}

int plain_key_prepare(paxshm_session *s, struct lock_options *options, unsigned i, struct twin *ret)
{
	const char *key = lock_options_key(options, i);
	char text[ESCAPED_MAX];

	*ret = (struct twin){ 0 };
	/* The first keys are those of -j. flock(1) has no semaphores, so nobody expects them to be paths. */
	if (i < options->permits || key_is_of_file(key, strlen(key)) || names_command(options, key))
		return 0;
	escape_key(key, strlen(key), text);
	if (!is_of_job(s)) {
		if (is_of_pool(s) && is_file_of_colleague(key))
			return refuse(text);
		return 0;
	}
	if (!names_file(key) || job_is_private(s))
		return 0;
	return open_twin(s, options, key, text, ret);
}
