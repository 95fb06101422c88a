/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a configuration's `space` entries: many of them, names of users and groups, and delivery to the agents. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <grp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/segment.h"
#include "tools/paxshmd/common/segments.h"
#include "tools/paxshmd/config/config_internal.h"
#include "tools/paxshmd/spaces/config/config_names.h"
#include "tools/paxshmd/spaces/config/space.h"

#define CLOSED 10000u
#define NOBODY "paxshm-has-left" /* the name of no user and no group */

static struct config site, other; /* static, because they are too large for the stack */
static char why[CONFIG_WHY], folder[] = "/tmp/paxshm-spaces-XXXXXX", key[PATH_MAX], path[PATH_MAX];

static void make_key(void)
{
	cr_assert(mkdtemp(folder));
	snprintf(key, sizeof(key), "%s/key", folder);
	snprintf(path, sizeof(path), "%s/site.conf", folder);
	cr_assert_eq(key_file_create(key, why), 0, "%s", why);
}

static void remove_files(void)
{
	unlink(key);
	unlink(path);
	rmdir(folder);
}

TestSuite(config_spaces, .init = make_key, .fini = remove_files);

static FILE *begin_file(void)
{
	FILE *file = fopen(path, "w");

	cr_assert(file);
	fprintf(file,
		"cluster = site default_space = shared key = \"%s\" spaces = 9 host \"a\" { id = 1 address = "
		"\"127.0.0.1:7001\" }\n",
		key);
	return file;
}

static int read_file(FILE *file, struct config *ret)
{
	cr_assert_eq(fclose(file), 0);
	return config_read(ret, path, "a", why);
}

static int read_entries(const char *entries, struct config *ret)
{
	FILE *file = begin_file();

	fputs(entries, file);
	return read_file(file, ret);
}

static void hand_over(const struct config *from, struct config *to)
{
	int fd;

	cr_assert_eq(segments_create_config(from, &fd, why), 0, "%s", why);
	cr_assert_eq(config_from_segment(to, fd), 0);
}

static const char *warning_in_line(const struct config *c, unsigned line)
{
	for (uint32_t i = 0; i < c->n_entries; i++)
		if (c->entries[i].line == line && config_names_explain(c, &c->entries[i], why))
			return why;
	return "";
}

Test(config_spaces, closed_entries_are_not_limited_and_burden_no_other_space)
{
	FILE *file = begin_file();

	for (unsigned i = CLOSED; i; i--)
		fprintf(file, "space \"user-%u\" { closed = yes }\nspace \"lab%u\" { closed = yes }\n", 2 * i, i);
	fputs("space \"user\" { sessions = 7 }\n", file);
	cr_assert_eq(read_file(file, &site), 0, "%s", why);
	hand_over(&site, &other);
	for (unsigned uid = 1; uid <= 2 * CLOSED; uid++)
		cr_assert_eq(space_is_open(&other, space_of_user(uid)), uid % 2, "%u", uid);
	cr_assert(space_entry(&other, space_id("lab77"))->is_closed);

	space_configure(&other, &site, space_of_user(1));
	cr_assert_eq(config_bytes(&other), sizeof(other) + sizeof(struct config_space));
	hand_over(&other, &site);
	cr_assert_eq(space_settings(&site, site.space).sessions, 7);
}

Test(config_spaces, the_shorter_structure_of_a_keeper_of_0_2_is_refused)
{
	struct segment s = SEGMENT_NONE;

	config_defaults(&site);
	site.size = offsetof(struct config, cells);
	cr_assert_eq(segment_create(&s, "configuration", align_up(site.size, 4096)), 0);
	memcpy(s.at, &site, site.size);
	munmap(s.at, s.size);
	cr_assert_eq(config_from_segment(&other, s.fd), -EPROTO);
}

Test(config_spaces, users_and_groups_go_by_name)
{
	FILE *file = begin_file();

	fprintf(file, "space \"user-root\" { locks = 77 }\nspace \"lab\" { gid = %s }\n", getgrgid(0)->gr_name);
	cr_assert_eq(read_file(file, &site), 0, "%s", why);
	cr_assert_eq(space_settings(&site, space_of_user(0)).locks, 77);
	cr_assert_eq(space_settings(&site, space_id("lab")).gid, 0);
	cr_assert_str_empty(warning_in_line(&site, 2));
	cr_assert_str_empty(warning_in_line(&site, 3));
	cr_assert(read_entries("space \"lab\" { gid = -1 }", &site) && strstr(why, "out of range"), "%s", why);
	cr_assert(read_entries("space \"lab\" { gid = 010 }", &site) && strstr(why, "octal"), "%s", why);
	cr_assert(read_entries("space \"lab\" { gid = \"\" }", &site) && strstr(why, "is empty"), "%s", why);
}

Test(config_spaces, of_two_entries_for_one_user_the_closed_one_applies)
{
	cr_assert_eq(read_entries("space \"user-0\" { locks = 5 }\nspace \"user-root\" { closed = yes }", &site), 0);
	cr_assert_not(space_is_open(&site, space_of_user(0)));
	cr_assert(strstr(warning_in_line(&site, 2), "line 3 is about the same user"), "%s", why);
}

Test(config_spaces, a_space_that_is_closed_by_name_is_a_warning_with_the_uid)
{
	cr_assert_eq(read_entries("space \"user-root\" { closed = yes }\nspace \"user-7\" { closed = yes }", &site), 0);
	cr_assert(strstr(warning_in_line(&site, 2), "write user-0 in place of user-root"), "%s", why);
	cr_assert_str_empty(warning_in_line(&site, 3));
}

Test(config_spaces, an_unknown_name_is_a_warning_and_admits_nobody)
{
	const struct space_caller user = { .uid = 1000, .gid = 1000 };
	uint64_t space;

	cr_assert_eq(read_entries("space \"user-" NOBODY "\" { closed = yes }\nspace \"lab\" { gid = " NOBODY " }\n"
				  "space \"old\" { gid = " NOBODY " closed = yes }",
				  &site),
		     0, "%s", why);
	cr_assert(strstr(warning_in_line(&site, 2), "write user-UID"), "%s", why);
	cr_assert(strstr(warning_in_line(&site, 3), "admits only the administrator"), "%s", why);
	cr_assert_str_empty(warning_in_line(&site, 4));
	cr_assert(space_is_open(&site, space_id("lab")), "a voter must run it");
	cr_assert_eq(space_choose(&site, &user, "lab", &space, why), -EACCES);
	cr_assert(strstr(why, NOBODY ", which this host does not know"), "%s", why);
	cr_assert_eq(space_choose(&site, &user, "user", &space, why), 0);
}

Test(config_spaces, a_name_keeps_its_number_over_a_reload)
{
	const char *entries = "space \"user-" NOBODY "\" { closed = yes }\nspace \"lab\" { gid = " NOBODY " }\n";

	cr_assert_eq(read_entries(entries, &site), 0);
	site.entries[0].gid = 2001; /* ids that an earlier lookup has resolved */
	site.entries[1].uid = 1234;
	config_sort_spaces(&site);
	cr_assert_eq(read_entries(entries, &other), 0);
	config_names_remember(&other, &site);
	cr_assert_not(space_is_open(&other, space_of_user(1234)));
	cr_assert_eq(space_settings(&other, space_id("lab")).gid, 2001);
	cr_assert(strstr(warning_in_line(&other, 2), "write user-1234"), "%s", why);
	cr_assert(strstr(warning_in_line(&other, 3), "write gid = 2001"), "%s", why);

	cr_assert_eq(read_entries("space \"lab\" { gid = " NOBODY "2 }", &other), 0);
	config_names_remember(&other, &site);
	cr_assert_eq(space_settings(&other, space_id("lab")).gid, SPACE_NO_ID, "another group");
}

Test(config_spaces, the_keeper_learns_a_name_later, .timeout = 30)
{
	struct config_names names = { 0 };

	cr_assert_eq(read_entries("space \"user-root\" { closed = yes }", &site), 0);
	site.entries[0].uid = SPACE_NO_ID; /* as if the directory service had been down */
	config_sort_spaces(&site);
	cr_assert(space_is_open(&site, space_of_user(0)));
	config_names_watch(&names, &site, 0);
	while (!config_names_tick(&names, &site, 2 * NS_PER_S, &other))
		poll(NULL, 0, 1);
	cr_assert_not(space_is_open(&other, space_of_user(0)));
}

Test(config_spaces, a_reload_says_what_gives_a_space_its_new_size)
{
	static struct config now, next; /* static, because they are too large for the stack */

	cr_assert_eq(read_entries("", &site), 0);
	space_configure(&now, &site, space_of_user(5));
	cr_assert_eq(read_entries("space \"user\" { locks = 9000 }", &other), 0);
	space_configure(&next, &other, space_of_user(5));
	cr_assert_not(space_explain_kept(&next, &now, why), "it has that size");
	next.locks = now.locks;
	cr_assert(space_explain_kept(&next, &now, why) && strstr(why, "paxctl spaces resize user-5 9000"), "%s", why);
	cr_assert_not(space_explain_kept(&next, &next, why), "once is enough");
}
