/* SPDX-License-Identifier: Apache-2.0 */
/* config_spaces: the entries that declare spaces, and what spaces need of the other settings. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "tools/common/name_service.h"
#include "tools/paxshmd/config/config_internal.h"
#include "tools/paxshmd/spaces/config/space.h"

/* ---- the list ---- */

static uint64_t id_of_entry(const struct config_space *entry)
{
	if (!space_user_name(entry->name))
		return space_id(entry->name);
	return entry->uid == SPACE_NO_ID ? SPACE_UNRESOLVED : space_of_user(entry->uid);
}

int config_compare_spaces(const void *left, const void *right)
{
	const struct config_space *a = left, *b = right;

	return a->space == b->space ? strcmp(a->name, b->name) : a->space < b->space ? -1 : 1;
}

void config_sort_spaces(struct config *c)
{
	for (uint32_t i = 0; i < c->n_entries; i++)
		c->entries[i].space = id_of_entry(&c->entries[i]);
	if (c->n_entries)
		qsort(c->entries, c->n_entries, sizeof(c->entries[0]), config_compare_spaces);
}

/* The list doubles whenever its length is a power of two. */
static int append(struct config *c, const struct config_space *entry)
{
	uint32_t n = c->n_entries;

	if (!(n & (n - 1))) {
		struct config_space *more = reallocarray(c->entries, MAX(2 * n, 1), sizeof(*more));

		if (!more)
			return config_wrong(entry->line, "no memory for another space; remove some entries");
		c->entries = more;
	}
	c->entries[c->n_entries++] = *entry;
	return 0;
}

bool config_copy(struct config *ret, const struct config *c)
{
	struct config_space *entries = calloc(c->n_entries + 1, sizeof(*entries));

	if (!entries)
		return false;
	*ret = *c;
	ret->entries = entries;
	if (c->n_entries)
		memcpy(entries, c->entries, c->n_entries * sizeof(*entries));
	return true;
}

void config_release(struct config *c)
{
	free(c->entries);
	c->entries = NULL;
	c->n_entries = 0;
}

/* ---- checks ---- */

int config_add_space(struct config *c, const char *name, struct config_space entry, unsigned line)
{
	bool is_for_group = space_is_of_group(space_id(name)), has_gid = entry.gid != SPACE_NO_ID || entry.group[0];

	if (space_user_name(name) && strlen(name) >= sizeof(entry.name))
		return config_wrong(line, "this user's name is too long for an entry; write \"" SPACE_USER_PREFIX
					  "UID\" with the uid that id -u prints");
	if (config_take_name(line, "space", name, entry.name, sizeof(entry.name)))
		return -1;
	if (!space_id(name) && !space_user_name(name) && strcmp(name, SPACE_USER) != 0)
		return config_wrong(line,
				    "space \"%s\": this name is not allowed; write \"" SPACE_USER
				    "\", \"" SPACE_USER_PREFIX "NAME\", \"" SPACE_USER_PREFIX
				    "UID\", \"" SPACE_USER_PREFIX NAME_SERVICE_NAME
				    "DIGITS\" for a numeric user name; a group's space may have any other name of "
				    "letters, digits, - and _",
				    name);
	if (!is_for_group && has_gid)
		return config_wrong(line, "space \"%s\" is a user's own; remove gid, or give the space another name",
				    name);
	if (is_for_group && !has_gid && !entry.is_closed)
		return config_wrong(line,
				    "space \"%s\" admits no group; add gid = GROUP, by name or number. The space of a "
				    "user is \"" SPACE_USER_PREFIX "NAME\"",
				    name);
	entry.line = line;
	return append(c, &entry);
}

/* Refuses duplicate entries, hash collisions and too many groups. This runs before names are resolved, because whether
 * a file is accepted must not depend on a directory service. */
static int check_entries(const struct config *c)
{
	unsigned groups = 0;

	for (uint32_t i = 0; i < c->n_entries; i++) {
		const struct config_space *entry = &c->entries[i], *other = i ? entry - 1 : NULL;

		if (other && !strcmp(other->name, entry->name))
			return config_wrong(MAX(other->line, entry->line),
					    "space \"%s\" was declared in line %u already; give each space one entry",
					    entry->name, MIN(other->line, entry->line));
		if (!space_is_of_group(entry->space))
			continue;
		if (other && other->space == entry->space)
			return config_wrong(
				MAX(other->line, entry->line),
				"the names of the spaces \"%s\" and \"%s\" have the same hash; give the newer "
				"one another name",
				other->name, entry->name);
		groups += !entry->is_closed;
	}
	if (groups > SPACES_OF_GROUPS_MAX)
		return config_wrong(0, "%u groups have a space; close some, so that at most %u are open", groups,
				    SPACES_OF_GROUPS_MAX);
	return 0;
}

int config_check_spaces(struct config *c, unsigned line)
{
	config_sort_spaces(c);
	if (check_entries(c))
		return -1;
	if (!c->spaces && (c->n_entries || c->default_is_user))
		return config_wrong(line, "%s, but this site has no spaces; add spaces = NUMBER",
				    c->n_entries ? "a space is declared" : "default_space = user");
	/* Without a key, any user could connect to the port as a host of another user's space. */
	if (c->spaces && c->insecure)
		return config_wrong(line, "spaces need encrypted links; remove insecure = yes");
	if (c->spaces && !c->keys.n && c->key_file[0])
		return config_wrong(
			line,
			"spaces need a key, and this user may not read %s: it must belong to the account of the "
			"service",
			c->key_file);
	if (c->spaces && !c->keys.n)
		return config_wrong(line, "spaces need a key; create one with paxshmd --create-key");
	return 0;
}
