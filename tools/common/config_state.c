/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/common/config_state.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "lib/base/base.h"
#include "lib/base/small_file.h"

static uint64_t modified_ns(const char *path)
{
	struct stat st;

	return stat(path, &st) ? 0 : (uint64_t)st.st_mtim.tv_sec * NS_PER_S + (uint64_t)st.st_mtim.tv_nsec;
}

void config_source_set(struct config_source *ret, const char *path)
{
	char absolute[PATH_MAX] = "";

	if (*path && *path != '/' && getcwd(absolute, sizeof(absolute) - 1))
		strcat(absolute, "/");
	if (snprintf(ret->path, sizeof(ret->path), "%s%s", absolute, path) >= (int)sizeof(ret->path))
		ret->path[0] = '\0';
	ret->modified_ns = modified_ns(ret->path);
}

/* Whether a file was modified or removed. It does not count as removed if its directory is missing too, because a
 * container may see the socket but not that directory. */
static bool is_modified(const struct config_source *source)
{
	char directory[sizeof(source->path)];
	uint64_t now = modified_ns(source->path);
	bool is_missing = !now && errno == ENOENT;

	return now != source->modified_ns &&
	       (now || (is_missing && access(dirname(strcpy(directory, source->path)), F_OK) == 0));
}

const char *config_state_modified(const struct config_state *state)
{
	if (is_modified(&state->file))
		return state->file.path;
	return is_modified(&state->key_file) ? state->key_file.path : NULL;
}

static const char *path_of(const char *socket, const char *suffix, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%s" CONFIG_STATE_SUFFIX "%s", socket, suffix);
	return ret;
}

int config_state_write(const char *socket, const struct config_state *s)
{
	char path[PATH_MAX], unfinished[PATH_MAX];

	unlink(path_of(socket, ".new", unfinished));
	int fd = open(unfinished, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd < 0)
		return -errno;
	bool written = fchmod(fd, 0644) == 0 &&
		       dprintf(fd,
			       "keeper: %d\nreloads: %u\nfile: %llu %s\nkey file: %llu %s\nkeys: %s\nrefused: %s\n"
			       "ledger fails: %d\n",
			       (int)s->keeper, s->reloads, (unsigned long long)s->file.modified_ns, s->file.path,
			       (unsigned long long)s->key_file.modified_ns, s->key_file.path, s->keys, s->refused,
			       s->ledger_fails) > 0 &&
		       rename(unfinished, path_of(socket, "", path)) == 0;
	int rc = written ? 0 : -errno;

	close(fd);
	return rc;
}

void config_state_remove(const char *socket)
{
	char path[PATH_MAX];

	unlink(path_of(socket, "", path));
}

/* Consumes the next line of *text, and returns what follows its ": ". */
static char *next_value(char **text)
{
	char *line = *text ? strsep(text, "\n") : NULL, *colon = line ? strstr(line, ": ") : NULL;

	return colon ? colon + 2 : "";
}

static void read_source(struct config_source *ret, char *value)
{
	ret->modified_ns = strtoull(value, &value, 10);
	snprintf(ret->path, sizeof(ret->path), "%s", value + (*value == ' '));
}

bool config_state_read(const char *socket, struct config_state *ret)
{
	char path[PATH_MAX], text[sizeof(*ret) + 256], *rest = text;

	if (small_file_read(path_of(socket, "", path), text, sizeof(text)) <= 0)
		return false;
	ret->keeper = (pid_t)strtol(next_value(&rest), NULL, 10);
	ret->reloads = (unsigned)strtoul(next_value(&rest), NULL, 10);
	read_source(&ret->file, next_value(&rest));
	read_source(&ret->key_file, next_value(&rest));
	snprintf(ret->keys, sizeof(ret->keys), "%s", next_value(&rest));
	snprintf(ret->refused, sizeof(ret->refused), "%s", next_value(&rest));
	ret->ledger_fails = *next_value(&rest) == '1';
	return ret->keeper > 0;
}
