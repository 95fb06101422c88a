/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/once/inputs.h"

#include <errno.h>
#include <fts.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/file/file_system.h"
#include "lib/file/path.h"
#include "lib/once/entry.h"

#define HIDDEN_PREFIX ".paxshm-"

/* ---- the list ---- */

static int add_path(struct inputs *in, const char *path)
{
	char directory[PATH_MAX] = "";

	if (!path || !*path)
		return -EINVAL;
	if (*path != '/' && !getcwd(directory, sizeof(directory)))
		return -errno;
	if (asprintf(&in->paths[in->n_paths], "%s%s%s", directory, *directory ? "/" : "", path) < 0)
		return -ENOMEM;
	in->n_paths++;
	return 0;
}

int inputs_init(struct inputs *in, const struct paxshm_inputs *from)
{
	int rc = 0;

	*in = (struct inputs){ 0 };
	if (!from)
		return 0;
	if (from->size < sizeof(*from) || (from->n_paths && !from->paths) || (from->stamp && !*from->stamp))
		return -EINVAL;
	if (from->stamp)
		in->of_text =
			(struct once_stamp){ .is_set = true, .hash = hash_bytes(1, from->stamp, strlen(from->stamp)) };
	if (!from->n_paths)
		return 0;
	in->paths = calloc(from->n_paths, sizeof(*in->paths));
	if (!in->paths)
		return -ENOMEM;
	for (unsigned i = 0; rc == 0 && i < from->n_paths; i++)
		rc = add_path(in, from->paths[i]);
	return rc;
}

void inputs_release(struct inputs *in)
{
	for (unsigned i = 0; i < in->n_paths; i++)
		free(in->paths[i]);
	free(in->paths);
	free(in->unfinished);
}

/* ---- directories ---- */

static int visit_unless_hidden(FTS *walk, FTSENT *entry, inputs_visitor *visit, void *context)
{
	if (entry->fts_info == FTS_DP)
		return 0;
	if (entry->fts_level > 0 && strncmp(entry->fts_name, HIDDEN_PREFIX, strlen(HIDDEN_PREFIX)) == 0)
		return fts_set(walk, entry, FTS_SKIP);
	if (entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR)
		return -entry->fts_errno;
	return visit(entry->fts_path, context);
}

/* Links are followed, because a directory of inputs often consists of them. */
int inputs_walk(const char *path, inputs_visitor *visit, void *context)
{
	FTS *walk = fts_open((char *[]){ (char *)path, NULL }, FTS_LOGICAL | FTS_NOCHDIR, NULL);
	int rc = 0;

	if (!walk)
		return -errno;
	for (FTSENT *entry; rc == 0 && (entry = fts_read(walk));)
		rc = visit_unless_hidden(walk, entry, visit, context);
	if (rc == 0) /* fts_read() has cleared errno if it has reached the end. */
		rc = -errno;
	fts_close(walk);
	return rc;
}

/* ---- the stamp ---- */

/* Returns the hash of one entry. Only a regular file adds its size and time: those of a directory change with the
 * hidden files in it. */
static uint64_t hash_entry(struct inputs *in, const char *name, const struct stat *entry)
{
	uint64_t hash = hash_bytes(0, name, strlen(name));

	if (!S_ISREG(entry->st_mode))
		return hash;
	if (time_is_before(in->newest, entry->st_mtim))
		in->newest = entry->st_mtim;
	hash = hash_mix(hash ^ (uint64_t)entry->st_size);
	hash = hash_mix(hash ^ (uint64_t)entry->st_mtim.tv_sec);
	return hash_mix(hash ^ (uint64_t)entry->st_mtim.tv_nsec);
}

struct directory_sum {
	struct inputs *in;
	size_t name_at; /* The names in the stamp begin at this byte of an entry's path. */
	uint64_t *sum;
};

/* The entry's attributes are fetched anew, because those of the walk may come from the client's cache. For a directory,
 * that also renews the cached listing. */
static int add_entry(const char *path, void *context)
{
	const struct directory_sum *d = context;
	struct stat now = { 0 };
	int rc = path_still_exists(path, 0, &now);

	if (rc < 0 && rc != -ELOOP) /* A link that leads nowhere counts with its name. */
		return rc;
	*d->sum += hash_entry(d->in, path + d->name_at, &now);
	return 0;
}

static int add_directory(struct inputs *in, const char *path, uint64_t *sum)
{
	struct directory_sum d = { .in = in, .name_at = (size_t)(basename(path) - path), .sum = sum };

	return inputs_walk(path, add_entry, &d);
}

static bool is_within(const char *path, const char *directory)
{
	size_t len = strlen(directory);

	return strncmp(path, directory, len) == 0 && (len == 1 || path[len] == '/' || path[len] == '\0');
}

/* The hashes are summed, so that the order of the inputs and of a directory's entries does not matter. */
static int add_input(struct inputs *in, const char *input, const char *output, uint64_t *sum)
{
	char path[PATH_MAX];
	struct stat attributes;
	int rc = path_resolve_now(input, path);

	if (rc < 0)
		return rc;
	if (is_within(output, path) || is_within(path, output))
		return -EINVAL;
	int exists = path_still_exists(path, 0, &attributes);

	if (exists < 0)
		return exists;
	if (!exists)
		return -ENOENT;
	if (S_ISDIR(attributes.st_mode))
		return add_directory(in, path, sum);
	if (!S_ISREG(attributes.st_mode))
		return -EINVAL;
	*sum += hash_entry(in, basename(path), &attributes);
	return 0;
}

int inputs_stamp(struct inputs *in, const char *output, struct once_stamp *ret)
{
	struct once_stamp stamp = { .is_set = in->of_text.is_set || in->n_paths, .hash = in->of_text.hash };

	in->culprit = NULL;
	in->newest = (struct timespec){ 0 };
	for (unsigned i = 0; i < in->n_paths; i++) {
		int rc = add_input(in, in->paths[i], output, &stamp.hash);

		if (rc < 0) {
			in->culprit = in->paths[i];
			return rc;
		}
	}
	*ret = stamp;
	return 0;
}

/* A time without a fraction probably comes from a file system that counts whole seconds, as Lustre does. The server's
 * clock may differ from this host's, so each input of the last two seconds, or of the future, gets a whole tick. */
void inputs_await_tick(const struct inputs *in)
{
	if (in->newest.tv_sec < time(NULL) - 2)
		return;
	if (in->newest.tv_nsec == 0)
		for (struct timespec left = { .tv_sec = 1 }; nanosleep(&left, &left) < 0 && errno == EINTR;)
			;
	file_system_await_tick();
}
