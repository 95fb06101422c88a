/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the reading of mountinfo, with lines as the kernel writes them. */
#define _GNU_SOURCE
#include "lib/file/mount_table.h"

#include <criterion/criterion.h>
#include <string.h>
#include <sys/sysmacros.h>

static struct mount_table table;

static const struct mount_entry *first_of(const char *text)
{
	table = (struct mount_table){ .file = fmemopen((char *)text, strlen(text), "r") };
	return mount_table_next(&table);
}

static void close_table(void)
{
	mount_table_close(&table);
}

TestSuite(mount_table, .fini = close_table);

Test(mount_table, all_fields_are_read_and_unescaped)
{
	const struct mount_entry *m = first_of("36 25 259:70000 /a\\040-\\040b /c\\134040\\012 ro,noatime shared:9 "
					       "master:1 - fuse.sshfs host:/d\\011e\\7 rw,user_id=0\n");

	cr_assert(m);
	cr_expect_eq(m->id, 36);
	cr_expect_eq(m->device, makedev(259, 70000));
	cr_expect_str_eq(m->root, "/a - b");
	cr_expect_str_eq(m->point, "/c\\040\n");
	cr_expect_str_eq(m->options, "ro,noatime");
	cr_expect_str_eq(m->type, "fuse.sshfs");
	cr_expect_str_eq(m->source, "host:/d\te\\7");
	cr_expect_str_eq(m->super_options, "rw,user_id=0");
	cr_expect(m->is_shared && m->is_slave);
	cr_expect_null(mount_table_next(&table));
}

Test(mount_table, a_source_may_be_empty)
{
	const struct mount_entry *m = first_of("1 1 0:2 / / rw - tmpfs  rw,size=4k\n");

	cr_assert(m);
	cr_expect_str_eq(m->source, "");
	cr_expect_str_eq(m->super_options, "rw,size=4k");
}

Test(mount_table, malformed_lines_are_skipped)
{
	const struct mount_entry *m = first_of("\n1 1 0:2 / / rw\n2 1 0:2 / - a b c\n3 1 0:2 / / rw - a\n"
					       "x 1 0:2 / / rw - a b c\n5 1 0:2 / / rw - a b c\n");

	cr_assert(m);
	cr_expect_eq(m->id, 5);
}

Test(mount_table, the_kernel_lists_proc)
{
	const struct mount_entry *m;

	table = mount_table_open("/proc/self/mountinfo");
	while ((m = mount_table_next(&table)) && strcmp(m->point, "/proc") != 0)
		;
	cr_expect(m);
}

Test(mount_table, a_missing_file_is_an_empty_table)
{
	table = mount_table_open("/proc/self/missing");
	cr_expect_null(mount_table_next(&table));
}
