/* SPDX-License-Identifier: Apache-2.0 */
/* config_spaces: the entries that declare spaces, and what spaces need of the other settings. */
#include <string.h>

#include "tools/paxshmd/config/config_internal.h"
#include "tools/paxshmd/config/space.h"

static int check_name(const struct config *c, const char *name, unsigned line)
{
	uint64_t space = space_id(name);
	const struct config_space *other = space_entry(c, space);

	if (!space && strcmp(name, SPACE_USER) != 0)
		return config_wrong(line,
				    "space \"%s\": this name is not allowed; write \"" SPACE_USER
				    "\", \"" SPACE_USER_PREFIX
				    "UID\", or for a group another name of letters, digits, - and _",
				    name);
	if (other && space_id(other->name) == space)
		return config_wrong(line, "space \"%s\": its name has the same hash as \"%s\"; choose another name",
				    name, other->name);
	return 0;
}

int config_add_space(struct config *c, const char *name, struct config_space entry, unsigned line)
{
	if (config_take_name(line, "space", name, entry.name, sizeof(entry.name)) || check_name(c, name, line))
		return -1;
	bool is_for_users = !space_id(name) || space_uid(space_id(name)) != SPACE_NO_ID;

	if (is_for_users && entry.gid != SPACE_NO_ID)
		return config_wrong(line, "space \"%s\" is a user's own; remove gid, or give the space another name",
				    name);
	if (!is_for_users && entry.gid == SPACE_NO_ID)
		return config_wrong(line, "space \"%s\" admits no group; add gid = NUMBER (getent group shows it)",
				    name);
	if (c->n_declared == SPACES_DECLARED_MAX)
		return config_wrong(line, "more than %u spaces are declared; remove some entries", SPACES_DECLARED_MAX);
	c->declared[c->n_declared++] = entry;
	return 0;
}

int config_check_spaces(const struct config *c, unsigned line)
{
	if (!c->spaces && (c->n_declared || c->default_is_user))
		return config_wrong(line, "%s, but this site has no spaces; add spaces = NUMBER",
				    c->n_declared ? "a space is declared" : "default_space = user");
	/* Without a key, any user could connect to the port as a host of another user's space. */
	if (c->spaces && c->insecure)
		return config_wrong(line, "spaces need encrypted links; remove insecure = yes");
	if (c->spaces && !c->keys.n && c->key_file[0])
		return config_wrong(line, "spaces need a key, and this user may not read %s; run paxshmd as its owner",
				    c->key_file);
	if (c->spaces && !c->keys.n)
		return config_wrong(line, "spaces need a key; create one with paxshmd --create-key");
	return 0;
}
