/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the names and ids of spaces, the rules of access, and the configuration that a space's processes get. */
#include "tools/paxshmd/spaces/config/space.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "lib/base/base.h"
#include "tools/paxshmd/config/config_internal.h"

static struct config site, derived; /* static, because they are too large for the stack */
static char why[CONFIG_WHY];

static const gid_t physicists[] = { 7, 2001 };
static const struct space_caller root = { .is_administrator = true }, outsider = { .uid = 1000, .gid = 1000 },
				 member = { .uid = 1001, .gid = 1001, .groups = physicists, .n_groups = 2 },
				 primary_member = { .uid = 1002, .gid = 2001 };

static int declare(const char *name, uint32_t gid, uint32_t locks, bool is_closed)
{
	struct config_space entry = SPACE_DEFAULTS;

	entry.gid = gid;
	entry.locks = locks;
	entry.is_closed = is_closed;
	why[0] = '\0';
	config_errors_to("file", why);
	return config_add_space(&site, name, entry, 1) ? -1 : config_check_spaces(&site, 1);
}

static void make_site(void)
{
	config_defaults(&site);
	strcpy(site.cluster, "site");
	strcpy(site.socket, "/run/paxshm/agent.sock");
	strcpy(site.state, "/var/lib/paxshm");
	site.spaces = 10;
	site.keys.n = 1;
	cr_assert_eq(declare("physics", 2001, 65536, false), 0, "%s", why);
}

TestSuite(space, .init = make_site);

/* Returns the name of the space that the caller is given, or the reason for the refusal. */
static const char *choose(const struct space_caller *caller, const char *name, int expected)
{
	uint64_t space;

	cr_assert_eq(space_choose(&site, caller, name, &space, why), expected, "%s", name);
	return expected ? why : space_name(&site, space, why);
}

Test(space, a_space_has_one_name)
{
	const char *const none[] = { "",        "default",         "user",   "user-", "user-01", "user-1x", "user--1",
				     "user-+1", "user-4294967295", "../etc", "a.b",   "-x",      "*" };

	for (size_t i = 0; i < ARRAY_LEN(none); i++)
		cr_assert_eq(space_id(none[i]), 0, "%s", none[i]);
	cr_assert_eq(space_id("user-0"), space_of_user(0));
	cr_assert_eq(space_uid(space_id("user-4294967294")), 4294967294u);
	cr_assert_eq(space_uid(space_id("physics")), SPACE_NO_ID);
}

Test(space, users_enter_their_own_and_their_groups)
{
	cr_assert_str_eq(choose(&outsider, "user", 0), "user-1000");
	cr_assert_str_eq(choose(&outsider, "user-1000", 0), "user-1000");
	cr_assert_str_eq(choose(&root, "user-1000", 0), "user-1000");
	cr_assert(strstr(choose(&member, "user-1000", -EACCES), "belongs to another user"));
	cr_assert_str_eq(choose(&member, "physics", 0), "physics");
	cr_assert_str_eq(choose(&primary_member, "physics", 0), "physics");
	cr_assert(strstr(choose(&outsider, "physics", -EACCES), "only the group 2001"));
	cr_assert(strstr(choose(&root, "cellar", -EINVAL), "there is no space \"cellar\""));
	cr_assert(strstr(choose(&root, "a.b", -EINVAL), "there is no space"));
}

Test(space, default_space_decides_what_default_means)
{
	cr_assert_str_eq(choose(&outsider, "", 0), "default");
	site.default_is_user = 1;
	cr_assert_str_eq(choose(&outsider, "", 0), "user-1000");
	cr_assert_str_eq(choose(&outsider, "default", 0), "user-1000");
	cr_assert_str_eq(choose(&root, "default", 0), "default");
	cr_assert_not(space_admits(&site, 0, &outsider));
}

Test(space, a_closed_space_is_refused_and_nothing_takes_its_place)
{
	site.default_is_user = 1;
	cr_assert_eq(declare("user", SPACE_NO_ID, 10, true), 0);
	cr_assert_eq(declare("user-1001", SPACE_NO_ID, 20, false), 0);
	cr_assert(strstr(choose(&outsider, "default", -EACCES), "\"user-1000\" is closed"));
	cr_assert_str_eq(choose(&member, "default", 0), "user-1001");
	cr_assert_eq(space_settings(&site, space_of_user(1000)).locks, 10);
	cr_assert_eq(space_settings(&site, space_of_user(1001)).locks, 20);
}

Test(space, links_name_their_space)
{
	uint64_t physics = space_id("physics"), before;

	cr_assert_eq(space_cluster_id(&site), hash_bytes(0, site.cluster, strlen(site.cluster)),
		     "as agents without spaces have it");
	space_configure(&derived, &site, physics);
	before = space_cluster_id(&derived);
	cr_assert_eq(space_of_cluster_id(&site, before), physics);
	cr_assert_eq(space_of_cluster_id(&site, hash_mix(before)), 0);
	site.default_is_user = 1;
	cr_assert_eq(space_of_cluster_id(&site, before), 0);
}

Test(space, its_processes_have_their_own_files_and_capacities)
{
	space_configure(&derived, &site, space_id("physics"));
	cr_assert_str_eq(derived.state, "/var/lib/paxshm/spaces/physics");
	cr_assert_str_eq(derived.socket, "/run/paxshm/agent.sock.physics");
	cr_assert_eq(derived.locks, 65536);
	for (site.host_lease_ms = 4 * site.leader_lease_ms; site.host_lease_ms < 100000; site.host_lease_ms += 333) {
		space_configure(&derived, &site, space_of_user(1));
		cr_assert_geq(derived.host_lease_ms, 4 * derived.leader_lease_ms);
		cr_assert_geq(derived.leader_lease_ms, 3 * derived.heartbeat_ms);
	}
	cr_assert_eq(derived.locks, 4096);
}

Test(space, the_longest_paths_that_pass_the_check_fit)
{
	for (size_t len = 1; len < sizeof(site.socket) && !space_check_paths(&site, why); len++) {
		space_configure(&derived, &site, space_of_user(4294967294u));
		snprintf(site.socket, sizeof(site.socket), "%0*d", (int)len, 0);
	}
	cr_assert_eq(strlen(derived.socket), sizeof(derived.socket) - 1);
	cr_assert(strstr(why, "91 bytes at most"), "%s", why);
}

Test(space, wrong_entries_are_explained)
{
	cr_assert(declare("default", 5, 1, false) && strstr(why, "this name is not allowed"), "%s", why);
	cr_assert(declare("user-007", 5, 1, false) && strstr(why, "user-UID"), "%s", why);
	cr_assert(declare("user-5", 5, 1, false) && strstr(why, "remove gid"), "%s", why);
	cr_assert(declare("chemistry", SPACE_NO_ID, 1, false) && strstr(why, "add gid"), "%s", why);
	for (unsigned i = site.n_entries; i <= SPACES_OF_GROUPS_MAX; i++) {
		char name[16];

		snprintf(name, sizeof(name), "group%u", i);
		cr_assert_eq(declare(name, i, 1, false), i < SPACES_OF_GROUPS_MAX ? 0 : -1);
	}
}

static const char *check_site(void)
{
	why[0] = '\0';
	config_errors_to("file", why);
	config_check_spaces(&site, 1);
	return why;
}

Test(space, spaces_need_a_key_and_encrypted_links)
{
	cr_assert_str_empty(check_site());
	site.insecure = 1;
	cr_assert(strstr(check_site(), "remove insecure"));
	site.insecure = 0;
	site.keys.n = 0;
	cr_assert(strstr(check_site(), "--create-key"));
	site.spaces = 0;
	cr_assert(strstr(check_site(), "add spaces = NUMBER"));
}
