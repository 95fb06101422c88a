/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/once/unfinished_input.h"

#include <unistd.h>

#include "lib/file/file_key.h"
#include "lib/file/path.h"
#include "lib/key/deadlock_watch.h"
#include "lib/once/output.h"
#include "lib/once/record.h"
#include "lib/process/process_stat.h"

#define ANCESTORS_MAX 256u

/* The time of its start tells the holder from a process with the same pid on another host. */
static bool is_self_or_ancestor(const struct paxshm_who *holder)
{
	struct process_stat process;
	pid_t pid = getpid();

	for (unsigned depth = 0; depth < ANCESTORS_MAX && pid > 0 && process_stat(pid, &process); depth++) {
		if ((uint32_t)pid == holder->pid)
			return process.start == holder->start_time;
		pid = process.parent;
	}
	return false;
}

/* Returns whether this process is a part of the work that holds the file's lock. paxctl names its locks in the
 * environment, which reaches other hosts, too. A program that calls the library does not. */
static bool is_made_around_caller(paxshm_session *s, const char *file)
{
	struct paxshm_who holder = PAXSHM_INIT(holder);
	char key[FILE_KEY_BYTES];
	size_t len = (size_t)file_key_make(file, key);
	uint64_t token;

	if (paxshm_holder(s, key, len, 0, &holder) < 0)
		return false;
	return (deadlock_is_enclosed(s, key, len, &token) && token == holder.token) || is_self_or_ancestor(&holder);
}

static int check_file(paxshm_session *s, const char *file)
{
	int rc = record_exists(file);

	if (rc <= 0)
		return rc;
	return is_made_around_caller(s, file) ? 0 : ONCE_UNFINISHED_INPUT;
}

/* The path is resolved anew, because an NFS client knows that no record exists only as of its last refresh. A link that
 * unfinished work has made has a record of its own. */
static int check_input(paxshm_session *s, const char *input)
{
	char target[PATH_MAX];
	struct output link;
	struct stat own;
	int rc = path_resolve_now(input, target);

	if (rc == 0)
		rc = check_file(s, target);
	if (rc < 0)
		return rc;
	if (lstat(input, &own) < 0 || !S_ISLNK(own.st_mode))
		return 0;
	rc = output_resolve(&link, input);
	if (rc < 0)
		return rc;
	return check_file(s, link.path);
}

int unfinished_input_check(struct inputs *in, paxshm_session *s)
{
	for (unsigned i = 0; i < in->n_paths; i++) {
		int rc = check_input(s, in->paths[i]);

		if (rc < 0) {
			in->culprit = in->paths[i];
			return rc;
		}
	}
	return 0;
}
