/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tools/paxctl/common/output.h"

static const struct paxshm_status here = { .cluster = "blue", .host = "n1" };
static char folder[64];

static void setup(void)
{
	snprintf(folder, sizeof(folder), "/tmp/paxshm-%u/", (unsigned)geteuid());
}

TestSuite(output, .init = setup);

static const char *name_of(const void *key, size_t len)
{
	static char path[OUTPUT_PATH_MAX];

	cr_assert_eq(strncmp(output_path(&here, key, len, path), folder, strlen(folder)), 0, "%s", path);
	return path + strlen(folder);
}

Test(output, it_is_named_after_cluster_host_and_name)
{
	cr_assert_str_eq(name_of("job-7_a.b", 9), "blue.n1.job-7_a.b.out");
}

Test(output, no_name_leads_out_of_the_folder)
{
	cr_assert_str_eq(name_of("../../etc/x y\n", 14), "blue.n1...%2f..%2fetc%2fx%20y%0a.out");
	cr_assert_str_eq(name_of("a\0%\303\244", 5), "blue.n1.a%00%25%c3%a4.out");
}

Test(output, long_names_that_differ_at_their_end_have_files_of_their_own)
{
	char key[255], first[OUTPUT_PATH_MAX];

	memset(key, '/', sizeof(key));
	snprintf(first, sizeof(first), "%s", name_of(key, sizeof(key)));
	key[254] = 'x';
	cr_assert_str_neq(name_of(key, sizeof(key)), first);
	cr_assert_leq(strlen(first), 255, "as long as a file's name may be");
}

Test(output, it_is_its_users_alone)
{
	char path[OUTPUT_PATH_MAX], key[64];
	struct stat st;

	snprintf(key, sizeof(key), "output_test.%d", (int)getpid());
	int fd = output_open(output_path(&here, key, strlen(key), path));
	cr_assert_geq(fd, 0);
	cr_assert_eq(fstat(fd, &st), 0);
	cr_assert_eq(st.st_mode & 0777, 0600);
	cr_assert_eq(write(fd, "x", 1), 1);
	close(fd);
	fd = output_open(path);
	cr_assert_eq(fstat(fd, &st), 0);
	cr_assert_eq(st.st_size, 1, "whoever waits in line spoils nothing");
	close(fd);
	unlink(path);
}

Test(output, a_folder_that_others_may_write_to_is_refused)
{
	char dir[] = "/tmp/output_test.XXXXXX", path[96], link[64];

	cr_assert(mkdtemp(dir));
	snprintf(path, sizeof(path), "%s/x.out", dir);
	cr_assert_eq(chmod(dir, 0777), 0);
	cr_assert_eq(output_open(path), -EPERM);
	cr_assert_eq(chmod(dir, 0700), 0);
	snprintf(link, sizeof(link), "%s.link", dir);
	cr_assert_eq(symlink(dir, link), 0);
	snprintf(path, sizeof(path), "%s/x.out", link);
	cr_assert_eq(output_open(path), -EPERM, "nor is it followed elsewhere");
	unlink(link);
	rmdir(dir);
}
