/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that of several writers which have read the same generation of the roster, exactly one writes the next. */
#define _GNU_SOURCE
#include "tools/paxshmd/pool/roster_file.h"

#include <criterion/criterion.h>
#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"

static char folder[] = "/tmp/paxshm-roster-XXXXXX", why[CONFIG_WHY];
static struct roster first;

static void begin(void)
{
	cr_assert_not_null(mkdtemp(folder));
	first = (struct roster){ .cluster = "c", .locks = 1, .lease_s = 1, .n_servers = 1 };
	first.servers[0] = (struct server){ .id = 1, .state = 1, .is_voter = true, .host = "h", .pid = 1 };
	cr_assert_eq(config_resolve("192.0.2.1:9", true, first.servers[0].addresses), 0);
	cr_assert_eq(roster_file_write(folder, &(struct roster){ 0 }, &first, why), 0, "%s", why);
}

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *where)
{
	(void)st, (void)kind, (void)where;
	return remove(path);
}

static void end(void)
{
	nftw(folder, remove_one, 4, FTW_DEPTH | FTW_PHYS);
}

TestSuite(roster_file, .init = begin, .fini = end);

static bool add_to_locks(unsigned times)
{
	while (times) {
		struct roster before, next;
		int rc = roster_file_read(folder, &before, why);

		next = before;
		next.locks++;
		if (!rc)
			rc = roster_file_write(folder, &before, &next, why);
		if (rc && rc != -EEXIST)
			return false;
		times -= !rc;
	}
	return true;
}

Test(roster_file, concurrent_writers_lose_no_change)
{
	const unsigned writers = 4, each = ROSTER_KEPT / writers - 1;
	struct roster last;
	int status;

	for (unsigned i = 0; i < writers; i++)
		if (!fork())
			_exit(!add_to_locks(each));
	while (wait(&status) > 0)
		cr_expect_eq(status, 0);
	cr_assert_eq(roster_file_read(folder, &last, why), 0);
	cr_expect_eq(last.locks, 1 + writers * each);
}

Test(roster_file, a_late_writer_fails_also_when_the_next_generation_was_removed)
{
	struct roster late = first;
	char path[CONFIG_PATH];

	cr_assert(add_to_locks(1));
	cr_expect_eq(roster_file_write(folder, &first, &late, why), -EEXIST);
	cr_assert(add_to_locks(ROSTER_KEPT));
	cr_expect_eq(roster_file_write(folder, &first, &late, why), -EEXIST);
	snprintf(path, sizeof(path), "%s/roster.2", folder);
	cr_expect_neq(access(path, F_OK), 0);
}

Test(roster_file, the_state_directory_of_a_removed_server_is_removed)
{
	struct roster same = first, other = first;
	char path[CONFIG_PATH];

	roster_file_state_path(folder, first.servers[0].state, path);
	cr_assert_eq(mkdir(path, 0700), 0);
	cr_assert_eq(roster_file_write(folder, &first, &same, why), 0);
	cr_expect_eq(access(path, F_OK), 0);
	other.servers[0].state++;
	cr_assert_eq(roster_file_write(folder, &same, &other, why), 0);
	cr_expect_neq(access(path, F_OK), 0);
}

Test(roster_file, a_late_writer_leaves_a_new_cluster_in_the_same_folder_alone)
{
	struct roster other = first, late = first;

	end();
	cr_assert_eq(mkdir(folder, 0700), 0);
	cr_expect_eq(roster_file_write(folder, &first, &late, why), -EEXIST);
	strcpy(other.cluster, "other");
	cr_assert_eq(roster_file_write(folder, &(struct roster){ 0 }, &other, why), 0);
	cr_expect_eq(roster_file_write(folder, &first, &late, why), -EEXIST);
}

static unsigned count_files(const char *prefix)
{
	DIR *dir = opendir(folder);
	const struct dirent *entry;
	unsigned n = 0;

	cr_assert_not_null(dir);
	while ((entry = readdir(dir)))
		n += !strncmp(entry->d_name, prefix, strlen(prefix));
	closedir(dir);
	return n;
}

Test(roster_file, the_highest_request_counts_until_the_next_generation)
{
	struct roster r, next = first;

	cr_assert(!roster_file_request(folder, &first, 3) && !roster_file_request(folder, &first, 2));
	cr_assert_eq(roster_file_read(folder, &r, why), 0);
	cr_expect_eq(r.requested, 3);
	cr_assert_eq(roster_file_write(folder, &first, &next, why), 0);
	cr_expect_eq(count_files("request."), 0);
	cr_assert_eq(roster_file_request(folder, &first, 3), 0);
	cr_assert_eq(roster_file_read(folder, &r, why), 0);
	cr_expect_eq(r.requested, 0);
}

Test(roster_file, a_directory_that_others_can_read_is_made_private_and_one_that_they_can_write_is_refused)
{
	struct roster r;

	cr_assert_eq(chmod(folder, 0750), 0);
	cr_assert_eq(roster_file_read(folder, &r, why), 0);
	cr_expect(r.is_exposed);
	roster_file_make_private(folder);
	cr_assert_eq(roster_file_read(folder, &r, why), 0);
	cr_expect_not(r.is_exposed);
	cr_assert_eq(chmod(folder, 0770), 0);
	roster_file_make_private(folder);
	cr_expect_eq(roster_file_read(folder, &r, why), -EPERM);
}

Test(roster_file, files_of_the_user_are_neither_removed_nor_made_private)
{
	static const struct {
		const char *name, *text;
		mode_t mode;
	} files[] = { { "new.1.csv", "", 0600 },     { "new.2.backup", "data", 0600 }, { "request.1", "", 0644 },
		      { "request.2", "data", 0600 }, { "roster.01", "names", 0644 },   { "results", "data", 0644 } };
	char paths[ARRAY_LEN(files)][CONFIG_PATH];
	struct stat st;

	cr_assert(add_to_locks(1));
	for (size_t i = 0; i < ARRAY_LEN(files); i++) {
		snprintf(paths[i], CONFIG_PATH, "%s/%s", folder, files[i].name);
		FILE *file = fopen(paths[i], "w");

		cr_assert(file && fputs(files[i].text, file) >= 0 && !fclose(file) && !chmod(paths[i], files[i].mode));
	}
	cr_assert(add_to_locks(ROSTER_KEPT + 1));
	roster_file_make_private(folder);
	for (size_t i = 0; i < ARRAY_LEN(files); i++)
		cr_expect(!stat(paths[i], &st) && (st.st_mode & 0777) == files[i].mode, "%s", files[i].name);
}

static void die(int number)
{
	(void)number;
	raise(SIGKILL);
}

static void kill_a_writer_in_its_write(void)
{
	int status;

	if (!fork()) {
		signal(SIGXFSZ, die);
		setrlimit(RLIMIT_FSIZE, &(struct rlimit){ 0 });
		_exit(add_to_locks(1));
	}
	cr_assert_gt(wait(&status), 0);
	cr_assert(WIFSIGNALED(status));
}

/* Old files must be removed, also a state directory that a cut-off server creates again after its removal. */
Test(roster_file, the_folder_does_not_grow_with_the_servers_and_writers_that_have_ended)
{
	struct roster before, next = first;
	char path[CONFIG_PATH];

	for (unsigned i = 0; i < 10 * ROSTER_KEPT; i++) {
		if (i < 9 * ROSTER_KEPT && i % 8 == 0)
			kill_a_writer_in_its_write();
		before = next;
		next.servers[0].state++;
		cr_assert_eq(roster_file_write(folder, &before, &next, why), 0, "%s", why);
		roster_file_state_path(folder, before.servers[0].state, path);
		cr_assert_eq(mkdir(path, 0700), 0);
	}
	cr_expect_eq(count_files("roster."), ROSTER_KEPT);
	cr_expect_eq(count_files("new."), 0);
	cr_expect_eq(count_files("state."), 1);
}
