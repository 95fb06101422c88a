/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the founding mark. It identifies the cluster and the host that bootstrapped, also in a directory that hosts
 * share, and whatever fails while it is written. */
#define _GNU_SOURCE
#include "tools/paxshmd/disk/founding_mark.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/tools/paxshmd/own_dir.h"

static char why[CONFIG_WHY], path[PATH_MAX];

static const char *in_dir(const char *name)
{
	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return path;
}

TestSuite(founding_mark, .init = make_dir, .fini = remove_dir);

/* Returns the configuration of a voter that uses the test's state directory. */
static const struct config *voter(const char *cluster, const char *host, uint16_t id)
{
	static struct config config;

	config_single(&config);
	config.single = false;
	snprintf(config.state, sizeof(config.state), "%s", dir);
	snprintf(config.cluster, sizeof(config.cluster), "%s", cluster);
	snprintf(config.hosts[0].name, sizeof(config.hosts[0].name), "%s", host);
	config.hosts[0].id = id;
	return &config;
}

static int marked(const struct config *c)
{
	char found[PATH_MAX];

	return founding_mark_find(c, found, why);
}

static int make(const struct config *c)
{
	char made[PATH_MAX];

	return founding_mark_make(c, made, why);
}

static void write_mark(const char *name, const char *text)
{
	FILE *file = fopen(in_dir(name), "we");

	cr_assert_not_null(file);
	fputs(text, file);
	fclose(file);
}

static const char *read_mark(const char *name)
{
	static char text[512];
	FILE *file = fopen(in_dir(name), "re");
	size_t n = file ? fread(text, 1, sizeof(text) - 1, file) : 0;

	if (file)
		fclose(file);
	text[n] = 0;
	return text;
}

Test(founding_mark, is_found_by_whoever_made_it)
{
	static struct config deep;
	char made[PATH_MAX], found[PATH_MAX];

	deep = *voter("p", "a", 1);
	snprintf(deep.state, sizeof(deep.state), "%s/deep/state", dir);
	cr_assert_eq(marked(&deep), 0, "%s", why);
	cr_assert_eq(founding_mark_make(&deep, made, why), 0, "%s", why);
	cr_assert_eq(founding_mark_find(&deep, found, why), 1);
	cr_assert_str_eq(found, made);
	cr_assert_str_eq(found, in_dir("deep/state/founded"), "as it was always called");
	cr_assert_eq(strncmp(read_mark("deep/state/founded"), "cluster=p\nhost=a\n", 17), 0);
}

Test(founding_mark, of_another_cluster_or_host_neither_counts_nor_is_touched)
{
	static const struct {
		const char *cluster, *host;
		uint16_t id;
	} others[] = { { "p", "b", 2 }, { "q", "a", 1 }, { "p/../x y", "c", 3 }, { "p%2f", "c", 3 } };
	char first[512];

	cr_assert_eq(make(voter("p", "a", 1)), 0, "%s", why);
	strcpy(first, read_mark("founded"));
	for (size_t i = 0; i < 4; i++) {
		cr_assert_eq(marked(voter(others[i].cluster, others[i].host, others[i].id)), 0, "%s",
			     others[i].cluster);
		cr_assert_eq(make(voter(others[i].cluster, others[i].host, others[i].id)), 0, "%s", why);
	}
	for (size_t i = 0; i < 4; i++)
		cr_assert_eq(marked(voter(others[i].cluster, others[i].host, others[i].id)), 1, "%s",
			     others[i].cluster);
	cr_assert_eq(marked(voter("p", "a", 1)), 1);
	cr_assert_str_eq(read_mark("founded"), first);
}

Test(founding_mark, of_an_earlier_version_counts)
{
	write_mark("founded", "cluster=p\nhost=a\ntime=1766000000\n");
	cr_assert_eq(marked(voter("p", "a", 1)), 1);
	cr_assert_eq(marked(voter("p", "b", 1)), 0);
	cr_assert_eq(marked(voter("q", "a", 1)), 0);
}

/* The founding mark must depend on the host's id, not on its name: the voter made its Paxos promises under that id. */
Test(founding_mark, counts_for_a_host_that_was_renamed)
{
	cr_assert_eq(make(voter("p", "b", 2)), 0);
	cr_assert_eq(make(voter("p", "a", 1)), 0);
	cr_assert_eq(marked(voter("p", "apple", 1)), 1);
	cr_assert_eq(marked(voter("p", "banana", 2)), 1);
	cr_assert_eq(marked(voter("p", "cherry", 3)), 0);
}

Test(founding_mark, that_is_empty_or_cut_off_names_nobody)
{
	static const char whole[] = "cluster=p\nhost=a\nid=1\ntime=1766000000\n";
	char part[sizeof(whole)];

	for (size_t len = 0; len < sizeof(whole); len++) {
		snprintf(part, len + 1, "%s", whole);
		write_mark("founded", part);
		cr_assert_eq(marked(voter("p", "a", 1)), len == sizeof(whole) - 1, "%zu bytes of it", len);
	}
	write_mark("founded", "");
	cr_assert_eq(make(voter("p", "a", 1)), 0, "%s", why);
	cr_assert_eq(marked(voter("p", "a", 1)), 1);
}

Test(founding_mark, that_is_revoked_is_removed_and_leaves_the_others)
{
	char made[PATH_MAX];

	cr_assert_eq(founding_mark_make(voter("p", "a", 1), made, why), 0);
	cr_assert_eq(make(voter("p", "b", 2)), 0);
	founding_mark_revoke(voter("p", "a", 1), made);
	cr_assert_eq(marked(voter("p", "a", 1)), 0, "nothing was founded");
	cr_assert_eq(marked(voter("p", "b", 2)), 1);
	cr_assert_eq(access(in_dir("founded"), F_OK), -1);
	cr_assert_eq(make(voter("p", "a", 1)), 0, "%s", why);
	cr_assert_eq(marked(voter("p", "a", 1)), 1);
}

#define RACERS 16

Test(founding_mark, hosts_that_race_get_one_each)
{
	int status, start[2];
	char byte;

	cr_assert_eq(pipe(start), 0);
	for (uint16_t id = 1; id <= RACERS; id++)
		if (fork() == 0) {
			const struct config *c = voter("p", "h", id);

			snprintf((char *)c->hosts[0].name, NAME_BYTES, "h%u", id);
			close(start[1]);
			(void)!read(start[0], &byte, 1); /* wait until all children have started */
			_exit(make(c) ? 1 : 0);
		}
	close(start[1]);
	for (int i = 0; i < RACERS; i++) {
		cr_assert_gt(wait(&status), 0);
		cr_assert_eq(status, 0);
	}
	for (uint16_t id = 1; id <= RACERS; id++)
		cr_assert_eq(marked(voter("p", "x", id)), 1, "host %u", id);
}

Test(founding_mark, without_room_leaves_nothing_and_says_so)
{
	struct rlimit none = { 5, 5 }; /* simulates a full disk: five bytes fit */

	signal(SIGXFSZ, SIG_IGN);
	cr_assert_eq(setrlimit(RLIMIT_FSIZE, &none), 0);
	cr_assert_lt(make(voter("p", "a", 1)), 0);
	cr_assert(strstr(why, "cannot write the founding mark: "), "%s", why);
	cr_assert_eq(marked(voter("p", "a", 1)), 0);
	cr_assert_eq(rmdir(dir), 0, "the folder is empty");
	cr_assert_eq(mkdir(dir, 0700), 0);
}

Test(founding_mark, where_nobody_may_write_is_told)
{
	static struct config c;

	close(open(in_dir("file"), O_CREAT | O_WRONLY, 0600));
	c = *voter("p", "a", 1);
	snprintf(c.state, sizeof(c.state), "%s/file/state", dir);
	cr_assert_lt(make(&c), 0);
	cr_assert(strstr(why, "cannot create"), "%s", why);
}
