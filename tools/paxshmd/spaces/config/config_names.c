/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/config/config_names.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/compat.h"
#include "lib/process/fork.h"
#include "shm/sys.h"
#include "tools/common/name_service.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/config/config_internal.h"
#include "tools/paxshmd/spaces/config/space.h"

#define WAIT_NS (2 * NS_PER_S)         /* at the start and at a reload */
#define ATTEMPT_NS (60 * NS_PER_S)     /* in the background */
#define PAUSE_MIN_NS NS_PER_S          /* between attempts; it doubles … */
#define PAUSE_MAX_NS (1800 * NS_PER_S) /* … up to this, because a user who has left stays unknown */
#define LOGGED_MAX 5u                  /* entries; --check lists all */

/* ---- entries ---- */

static uint32_t id_of(const struct config_space *entry)
{
	return entry->group[0] ? entry->gid : entry->uid;
}

static void set_id(struct config_space *entry, uint32_t id)
{
	*(entry->group[0] ? &entry->gid : &entry->uid) = id;
}

/* Whether the entry names a user or group whose id is unknown. The group of a closed space does not count, because it
 * is not needed and may have been deleted. */
static bool is_unresolved(const struct config_space *entry)
{
	return (entry->group[0] ? !entry->is_closed : space_user_name(entry->name) != NULL) &&
	       id_of(entry) == SPACE_NO_ID;
}

static bool has_unresolved(const struct config *c)
{
	for (uint32_t i = 0; i < c->n_entries; i++)
		if (is_unresolved(&c->entries[i]))
			return true;
	return false;
}

void config_names_remember(struct config *next, const struct config *now)
{
	if (next->space || !has_unresolved(next))
		return;
	for (uint32_t i = 0; i < now->n_entries; i++) {
		struct config_space before = now->entries[i], *entry;

		if (space_user_name(before.name))
			before.space = SPACE_UNRESOLVED;
		entry = bsearch(&before, next->entries, next->n_entries, sizeof(before), config_compare_spaces);
		if (entry && is_unresolved(entry) && !strcmp(entry->group, before.group)) {
			set_id(entry, id_of(&before));
			entry->is_remembered = !is_unresolved(entry);
		}
	}
	config_sort_spaces(next);
}

bool config_names_explain(const struct config *c, const struct config_space *entry, char *why)
{
	const char *user = space_user_name(entry->name);
	const struct config_space *in_force = space_entry(c, entry->space);

	if (entry->is_remembered)
		return because(why, true,
			       "%s:%u: this host does not know the %s %s now, and keeps the number until paxshmd is "
			       "stopped; if the %s is gone, write %s%u",
			       c->file, entry->line, user ? "user" : "group", user ? user : entry->group,
			       user ? "user" : "group", user ? SPACE_USER_PREFIX : "gid = ", id_of(entry));
	if (is_unresolved(entry) && user)
		return because(
			why, true,
			"%s:%u: this host does not know the user %s, so the entry has no effect until it does; if "
			"the user has left, write " SPACE_USER_PREFIX
			"UID (paxctl spaces on a voter shows it), or remove the entry",
			c->file, entry->line, user);
	if (is_unresolved(entry))
		return because(why, true,
			       "%s:%u: this host does not know the group %s, so the space %s admits only the "
			       "administrator until it does; correct the name, or write the number",
			       c->file, entry->line, entry->group, entry->name);
	if (in_force && in_force != entry)
		return because(why, true,
			       "%s:%u: line %u is about the same user, and applies instead; remove one of the two",
			       c->file, entry->line, in_force->line);
	if (user && entry->is_closed)
		return because(why, true,
			       "%s:%u: the space of %s opens again if the account is deleted; write " SPACE_USER_PREFIX
			       "%u in place of %s",
			       c->file, entry->line, user, entry->uid, entry->name);
	return false;
}

/* ---- the child ---- */

static_assert(NAME_SERVICE_NO_ID == SPACE_NO_ID, "an unknown name stays unresolved");

static uint32_t look_up(const struct config_space *entry)
{
	return entry->group[0] ? name_service_gid(entry->group) : name_service_uid(space_user_name(entry->name));
}

[[noreturn]] static void run_child(const struct config *c, uint32_t *ids)
{
	compat_close_from(STDERR_FILENO + 1);
	for (uint32_t i = 0; i < c->n_entries; i++)
		if (is_unresolved(&c->entries[i]))
			ids[i] = look_up(&c->entries[i]);
	_exit(0);
}

/* Forks the child that resolves the names. A failure counts as an attempt that has resolved nothing. */
static void start_child(struct config_names *names, const struct config *c)
{
	size_t size = c->n_entries * sizeof(names->ids[0]);
	uint32_t *ids = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pid_t child;

	if (ids == MAP_FAILED)
		return;
	for (uint32_t i = 0; i < c->n_entries; i++)
		ids[i] = SPACE_NO_ID;
	names->ids = ids;
	names->n_ids = c->n_entries;
	child = fork_child(SIGKILL);
	if (!child)
		run_child(c, ids);
	names->child = MAX(child, 0);
}

static bool child_runs(struct config_names *names)
{
	if (names->child && waitpid(names->child, NULL, WNOHANG))
		names->child = 0;
	return names->child;
}

static void stop_child(struct config_names *names)
{
	if (!child_runs(names))
		return;
	kill(names->child, SIGKILL);
	(void)wait_for_child(names->child);
	names->child = 0;
}

/* Returns whether the child has resolved any. */
static bool take_ids(const struct config_names *names, struct config *c)
{
	bool found = false;

	for (uint32_t i = 0; i < names->n_ids; i++)
		if (names->ids[i] != SPACE_NO_ID) {
			set_id(&c->entries[i], names->ids[i]);
			found = true;
		}
	config_sort_spaces(c);
	return found;
}

void config_names_release(struct config_names *names)
{
	stop_child(names);
	if (names->ids)
		munmap(names->ids, names->n_ids * sizeof(names->ids[0]));
	names->ids = NULL;
	names->n_ids = 0;
}

/* ---- attempts ---- */

void config_names_resolve(struct config *c)
{
	struct config_names names = { .due_ns = sys_now_ns() + WAIT_NS };

	if (!has_unresolved(c))
		return;
	start_child(&names, c);
	while (child_runs(&names) && sys_now_ns() < names.due_ns)
		poll(NULL, 0, 1);
	stop_child(&names);
	take_ids(&names, c);
	config_names_release(&names);
}

void config_names_watch(struct config_names *names, const struct config *c, uint64_t now_ns)
{
	char why[CONFIG_WHY];
	unsigned logged = 0;

	config_names_release(names);
	if (c->space) /* the site's keeper does this for its spaces */
		return;
	for (uint32_t i = 0; i < c->n_entries && logged < LOGGED_MAX; i++)
		if (config_names_explain(c, &c->entries[i], why)) {
			log_line(LOG_WARNING, "event=config.name text=%s", log_quote(why));
			logged++;
		}
	names->pause_ns = has_unresolved(c) ? PAUSE_MIN_NS : 0;
	names->due_ns = now_ns + names->pause_ns;
}

static bool copy_with_ids(const struct config_names *names, const struct config *c, struct config *ret)
{
	if (!config_copy(ret, c))
		return false;
	if (take_ids(names, ret))
		return true;
	config_release(ret);
	return false;
}

bool config_names_tick(struct config_names *names, const struct config *c, uint64_t now_ns, struct config *ret)
{
	bool found;

	if (!names->pause_ns || (now_ns < names->due_ns && (!names->ids || child_runs(names))))
		return false;
	if (!names->ids) {
		start_child(names, c);
		names->due_ns = now_ns + ATTEMPT_NS;
		return false;
	}
	stop_child(names);
	found = copy_with_ids(names, c, ret);
	config_names_release(names);
	names->pause_ns = MIN(2 * names->pause_ns, PAUSE_MAX_NS);
	names->due_ns = now_ns + names->pause_ns;
	return found;
}
