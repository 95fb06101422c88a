/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/keeper/check.h"

#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <strings.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/process/fork.h"
#include "shm/sys.h"
#include "tools/common/name_service.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/common/priority.h"
#include "tools/paxshmd/spaces/config/config_names.h"
#include "tools/paxshmd/spaces/config/space.h"
#include "tools/paxshmd/disk/era_file.h"

#define LOOKUPS_NS (2 * NS_PER_S)

/* Prints a host with the addresses to which its name resolved, so that the reader can spot a wrong one. */
static void print_host(const struct config_host *h)
{
	const char *role = h->role == HOST_VOTER ? "voter" : "observer";
	char address[CONFIG_ADDRESS];

	if (!strcmp(config_address(h, address), h->address_text))
		print("host %s: id %u, %s, %s\n", h->name, h->id, address, role);
	else
		print("host %s: id %u, %s is %s, %s\n", h->name, h->id, h->address_text, address, role);
}

/* Prints how the configured voters differ from those in this host's era file. Prints nothing without an era file,
 * because the host has not been a voter yet. */
static void print_change(const struct config *c)
{
	struct era_entry own, found = { 0 };
	char path[PATH_MAX];

	if (c->single || era_file_begin(c, &own, path) || era_file_read(path, &own, &found) <= 0 || !found.voters.n)
		return;
	for (unsigned i = 0; i < c->n_hosts; i++) {
		const struct config_host *h = &c->hosts[i];
		int place = voter_list_place(&found.voters, h->id);

		if (h->role == HOST_VOTER && place < 0)
			print("change: %s becomes a voter when all hosts have this list of voters\n", h->name);
		if (h->role == HOST_VOTER && place >= 0)
			voter_list_toggle(&found.voters, h->id);
	}
	for (unsigned i = 0; i < found.voters.n; i++)
		print("change: the host with id %u stops voting when all hosts have this list of voters\n",
		      found.voters.voters[i]);
}

/* Prints the names of the keys, by which an administrator can tell whether two hosts have the same keys. */
static void print_key(const struct config *c)
{
	char name[TLS_KEY_NAME];

	if (!c->keys.n) {
		print("key none%s%s\n", c->key_file[0] ? ": this user may not read " : "", c->key_file);
		return;
	}
	print("key %s:", c->key_file);
	for (unsigned i = 0; i < c->keys.n; i++)
		print("%s %s", i ? ", then" : "", tls_key_name(c->keys.key[i], name));
	print("\n");
}

/* Prints a space entry with the uid and gid to which its names resolved, because hosts may resolve them differently. */
static void print_space(const struct config_space *entry)
{
	print("space %s: ", entry->name);
	if (entry->uid != SPACE_NO_ID)
		print("user %u, ", entry->uid);
	if (entry->gid != SPACE_NO_ID && entry->group[0])
		print("group %s (%u), ", entry->group, entry->gid);
	else if (entry->gid != SPACE_NO_ID)
		print("group %u, ", entry->gid);
	print("locks %u, sessions %u%s\n", entry->locks, entry->sessions, entry->is_closed ? ", closed" : "");
}

/* Builds the entry that the author may have meant instead: digits read as a name and not as an id, or a group's space
 * read as a user's. Returns false if the entry has no second reading. */
static bool other_meaning(const struct config_space *entry, struct config_space *ret)
{
	const size_t prefix = strlen(SPACE_USER_PREFIX);
	bool has_gid = entry->gid != SPACE_NO_ID || entry->group[0];
	int len;

	*ret = *entry;
	ret->uid = ret->gid = SPACE_NO_ID;
	ret->is_closed = false;
	if (has_gid)
		return !entry->group[0] && snprintf(ret->group, NAME_BYTES, NAME_SERVICE_NAME "%u", entry->gid) > 0;
	if (space_is_of_group(entry->space))
		len = snprintf(ret->name, NAME_BYTES, SPACE_USER_PREFIX "%s", entry->name);
	else if (entry->space && !space_user_name(entry->name))
		len = snprintf(ret->name, NAME_BYTES, SPACE_USER_PREFIX NAME_SERVICE_NAME "%s", entry->name + prefix);
	else
		return false;
	return len < (int)NAME_BYTES;
}

static void warn_of_meaning(const struct config *c, const struct config_space *entry, const struct config_space *other)
{
	if (other->group[0] && other->gid != SPACE_NO_ID && other->gid != entry->gid)
		print("warning: %s:%u: %u is taken as a gid; for the group of that name write gid = \"%s\"\n", c->file,
		      entry->line, entry->gid, other->group);
	else if (!other->group[0] && space_is_of_group(entry->space) &&
		 (other->uid != SPACE_NO_ID || !space_user_name(other->name)))
		print("warning: %s:%u: \"%s\" closes the space of a group; to keep that user out, write \"%s\"\n",
		      c->file, entry->line, entry->name, other->name);
	else if (!other->group[0] && other->uid != SPACE_NO_ID && other->space != entry->space)
		print("warning: %s:%u: the digits of \"%s\" are taken as a uid; for the user of that name write "
		      "\"%s\"\n",
		      c->file, entry->line, entry->name, other->name);
}

/* Warns of space entries that probably mean something else than intended. Lookups stop after LOOKUPS_NS, so that a
 * hanging directory service cannot hold up the check. */
static void warn_of_meanings(const struct config *c)
{
	static struct config trial; /* large */
	static struct config_space other;
	uint64_t until_ns = sys_now_ns() + LOOKUPS_NS;

	trial.entries = &other;
	trial.n_entries = 1;
	for (const struct config_space *entry = c->entries; entry < c->entries + c->n_entries; entry++) {
		if (space_is_of_group(entry->space) && !strncasecmp(entry->name, SPACE_USER, strlen(SPACE_USER)) &&
		    strchr("-_", entry->name[strlen(SPACE_USER)]))
			print("warning: %s:%u: \"%s\" is the space of a group; that of a user begins with "
			      "\"" SPACE_USER_PREFIX "\"\n",
			      c->file, entry->line, entry->name);
		else if (sys_now_ns() < until_ns && other_meaning(entry, &other)) {
			config_names_resolve(&trial);
			warn_of_meaning(c, entry, &other);
		}
	}
}

static void print_spaces(const struct config *c)
{
	char why[CONFIG_WHY];

	print("spaces at most %u, default_space %s\n", c->spaces, c->default_is_user ? "user" : "shared");
	for (uint32_t i = 0; i < c->n_entries; i++)
		print_space(&c->entries[i]);
	if (c->n_entries)
		print("note: a space that exists keeps its locks until paxctl spaces resize changes them\n");
	for (uint32_t i = 0; i < c->n_entries; i++) {
		const struct config_space *entry = &c->entries[i];

		if (config_names_explain(c, entry, why))
			print("warning: %s\n", why);
		if (!entry->is_closed && config_check_size(space_entry_size(entry), why))
			print("warning: %s:%u: no space can be created with this entry: %s\n", c->file, entry->line,
			      why);
	}
	warn_of_meanings(c);
}

/* Whether the packaged service could read `path`, as tested in a child under its account. The systemd unit hides home
 * directories. It also gives a default key that root owns to the account, so that file need only exist. */
static bool service_reads(const char *path, const struct passwd *account)
{
	struct stat st;
	int mode = !strcmp(path, KEY_FILE_DEFAULT) && !stat(path, &st) && !st.st_uid ? F_OK : R_OK, status;
	pid_t child = fork_child(SIGKILL);

	if (!child)
		_exit(initgroups(account->pw_name, account->pw_gid) || setgid(account->pw_gid) ||
				      setuid(account->pw_uid)
			      ? 0
			      : access(path, mode) != 0);
	return strncmp(path, "/home/", 6) != 0 && strncmp(path, "/root/", 6) != 0 &&
	       (child < 0 || waitpid(child, &status, 0) != child || status == 0);
}

static void warn_of_access(const struct config *c)
{
	const struct passwd *account = getpwnam(SERVICE_ACCOUNT);
	const char *paths[] = { c->file, c->key_file };

	for (unsigned i = 0; account && i < ARRAY_LEN(paths); i++)
		if (paths[i][0] && !service_reads(paths[i], account))
			print("warning: the service cannot read %s: it must lie outside /home and /root, and the "
			      "account " SERVICE_ACCOUNT " needs access to it and its directories\n",
			      paths[i]);
}

void check_print(const struct config *c)
{
	static const char *const engines[] = { "auto", "io_uring", "epoll" };
	struct agent_limits limits = config_limits(c);

	print("%s: OK\n", c->single ? "--single" : c->file);
	print("cluster %s, this host is %s\n", c->cluster, c->hosts[c->self].name);
	for (unsigned i = 0; i < c->n_hosts && !c->single; i++)
		print_host(&c->hosts[i]);
	print_change(c);
	print("socket %s\n", c->socket);
	if (c->state[0])
		print("state %s\n", c->state);
	if (!c->single && c->hosts[c->self].role == HOST_VOTER && files_are_in_memory(c->state))
		print("warning: " ERA_FILE_IN_MEMORY "\n");
	print("locks %u, claims %u, sessions %u\n", c->locks, limits.requests, limits.sessions);
	print("heartbeat %u ms, leader lease %u ms, host lease %u ms, drift %u ppm\n", c->heartbeat_ms,
	      c->leader_lease_ms, c->host_lease_ms, c->drift_ppm);
	print("handovers %u within %u ms, idle locks kept %u ms\n", c->handover_max, c->handover_ms, c->keep_ms);
	print("loop %s\n", engines[c->engine]);
	if (c->priority_origin == PRIORITY_LOWERED)
		print("priority nice: " PRIORITY_LOWERED_TEXT "\n");
	if (!c->single)
		print_key(c);
	if (c->spaces)
		print_spaces(c);
	if (!c->single && geteuid() == 0)
		warn_of_access(c);
}
