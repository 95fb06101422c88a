/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/disk/founding_mark.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/small_file.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/disk/era_file.h"

#define FIRST "founded"

/* ---- names ---- */

static int in_state(const struct config *c, const char *name, char ret[PATH_MAX], char *why)
{
	if (snprintf(ret, PATH_MAX, "%s/%s", c->state, name) >= PATH_MAX)
		return because(why, -ENAMETOOLONG, "%s: this path is too long; give a shorter --state", c->state);
	return 0;
}

/* ---- what a mark says ---- */

/* Reads the value of the line "name=value" into `ret`. Returns the text after that line, or NULL if the line has
 * another name or is truncated. */
static const char *take_line(const char *text, const char *name, char *ret, size_t cap)
{
	size_t len = strlen(name);
	const char *end = strchr(text, '\n');

	if (strncmp(text, name, len) || text[len] != '=' || !end || (size_t)(end - text) - len - 1 >= cap)
		return NULL;
	snprintf(ret, cap, "%.*s", (int)((size_t)(end - text) - len - 1), text + len + 1);
	return end + 1;
}

/* Marks of version 1 have no id. The time comes last, so a mark that has it is complete. */
static bool names_host(const char *text, const struct config *c)
{
	const struct config_host *self = &c->hosts[c->self];
	char cluster[NAME_BYTES], host[NAME_BYTES], id[16] = "", written[32];
	const char *at = take_line(text, "cluster", cluster, sizeof(cluster)), *behind_id;

	if (at)
		at = take_line(at, "host", host, sizeof(host));
	if (at && (behind_id = take_line(at, "id", id, sizeof(id))))
		at = behind_id;
	if (!at || !take_line(at, "time", written, sizeof(written)) || strcmp(cluster, c->cluster))
		return false;
	return !strcmp(host, self->name) || (id[0] && strtoul(id, NULL, 10) == self->id);
}

/* Returns 1 if the file is this host's mark, 0 if it is not or does not exist, or -errno. */
static int read_mark(const struct config *c, const char *path, char *why)
{
	char text[512];
	int rc = (int)small_file_read(path, text, sizeof(text));

	if (rc == -ENOENT || rc == -ENOTDIR)
		return 0;
	if (rc < 0)
		return because(why, rc, "%s: cannot read this file: %s; give a --state that this user may read", path,
			       strerror(-rc));
	return names_host(text, c);
}

int founding_mark_find(const struct config *c, char ret_path[PATH_MAX], char *why)
{
	char own[NAME_MAX], path[PATH_MAX];
	const char *const names[] = { FIRST, own };
	int rc = 0;

	era_file_name(c, FIRST, own);
	for (size_t i = 0; !rc && i < ARRAY_LEN(names); i++) {
		rc = in_state(c, names[i], path, why);
		if (!rc)
			rc = read_mark(c, path, why);
	}
	if (rc > 0)
		strcpy(ret_path, path);
	return rc;
}

/* ---- writing one ---- */

static int write_whole(const struct config *c, const char *path)
{
	const struct config_host *self = &c->hosts[c->self];
	char text[512];
	int len = snprintf(text, sizeof(text), "cluster=%s\nhost=%s\nid=%u\ntime=%lld\n", c->cluster, self->name,
			   self->id, (long long)time(NULL));
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0644);
	int rc = fd < 0 ? -errno : files_write(fd, text, (size_t)len);

	if (fd >= 0 && close(fd) && !rc) /* NFS may report a full disk only now */
		rc = -errno;
	return rc;
}

/* Gives the complete file its name: `founded` if it can link that, else this host's own name. link() does not overwrite
 * what another host may have written a moment ago. Returns 1 for `founded`, 0 for the host's own name, or -errno. */
static int publish(const struct config *c, const char *finished, const char *first, const char *own, char *why)
{
	char path[PATH_MAX];

	if (!files_link(finished, first))
		return 1;
	int rc = founding_mark_find(c, path, why);

	if (rc > 0)
		return because(why, -EEXIST,
			       "%s: another paxshmd has just bootstrapped cluster \"%s\" as host \"%s\": give each "
			       "machine its own host entry (--host), or each cluster its own name or --state",
			       path, c->cluster, c->hosts[c->self].name);
	return rc ? rc : rename(finished, own) ? -errno : 0;
}

static int make(const struct config *c, const char *first, const char *own, char ret_path[PATH_MAX], char *why)
{
	char unfinished[PATH_MAX];
	int rc;

	if (snprintf(unfinished, sizeof(unfinished), "%s.new", own) >= PATH_MAX)
		return -ENAMETOOLONG;
	rc = write_whole(c, unfinished);
	if (!rc)
		rc = publish(c, unfinished, first, own, why);
	unlink(unfinished);
	if (rc < 0)
		return rc;
	const char *path = rc ? first : own;

	rc = files_sync_directory(c->state);
	if (rc)
		founding_mark_revoke(c, path);
	else
		strcpy(ret_path, path);
	return rc;
}

int founding_mark_make(const struct config *c, char ret_path[PATH_MAX], char *why)
{
	char name[NAME_MAX], first[PATH_MAX], own[PATH_MAX];
	int rc = files_make_directory(c->state, 0755, why);

	era_file_name(c, FIRST, name);
	if (!rc)
		rc = in_state(c, FIRST, first, why);
	if (!rc)
		rc = in_state(c, name, own, why);
	if (rc)
		return rc;
	why[0] = '\0';
	rc = make(c, first, own, ret_path, why);
	if (rc && !why[0])
		because(why, rc, "%s: cannot write the founding mark: %s; %s", own, strerror(-rc),
			rc == -ENOSPC || rc == -EDQUOT
				? "free some space there, or give another --state, and start again"
				: "give a --state that this user may write to");
	return rc;
}

void founding_mark_revoke(const struct config *c, const char *path)
{
	if (unlink(path))
		log_line(LOG_WARNING,
			 "event=mark.left file=%s error=%s text=\"no cluster was created: remove this file before the "
			 "next --bootstrap\"",
			 log_quote(path), log_quote(strerror(errno)));
	files_sync_directory(c->state);
}
