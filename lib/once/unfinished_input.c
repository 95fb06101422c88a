/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/once/unfinished_input.h"

#include <stdlib.h>
#include <string.h>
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

/* The target is resolved anew, because it may lie outside the input. A link that unfinished work has made has a record
 * of its own. */
static int check_link(paxshm_session *s, const char *path)
{
	char target[PATH_MAX];
	struct output link;
	int rc = path_resolve_now(path, target);

	if (rc == -ELOOP || rc == -ENOTDIR) /* A directory may contain a link that leads nowhere. */
		return 0;
	if (rc == 0)
		rc = check_file(s, target);
	if (rc == 0)
		rc = output_resolve(&link, path);
	if (rc < 0)
		return rc;
	return check_file(s, link.path);
}

static int check_path(paxshm_session *s, const char *path)
{
	char resolved[PATH_MAX];
	struct stat own;

	if (lstat(path, &own) == 0 && S_ISLNK(own.st_mode))
		return check_link(s, path);
	int rc = path_resolve(path, resolved);

	if (rc < 0)
		return rc;
	return check_file(s, resolved);
}

struct check {
	struct inputs *in;
	paxshm_session *s;
};

static int check_entry(const char *path, void *context)
{
	const struct check *c = context;
	int rc = check_path(c->s, path);

	if (rc == ONCE_UNFINISHED_INPUT)
		c->in->unfinished = strdup(path);
	return rc;
}

/* Each input is resolved anew, because an NFS client knows that no record exists only as of its last refresh. The walk
 * for the stamp has just refreshed the directories below it. */
int unfinished_input_check(struct inputs *in, paxshm_session *s)
{
	struct check c = { .in = in, .s = s };
	char resolved[PATH_MAX];

	free(in->unfinished);
	in->unfinished = nullptr;
	for (unsigned i = 0; i < in->n_paths; i++) {
		int rc = path_resolve_now(in->paths[i], resolved);

		if (rc == 0)
			rc = inputs_walk(in->paths[i], check_entry, &c);
		if (rc < 0) {
			in->culprit = in->unfinished ? in->unfinished : in->paths[i];
			return rc;
		}
	}
	return 0;
}
