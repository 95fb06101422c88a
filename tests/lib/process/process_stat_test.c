/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <sys/mman.h>

#include "lib/process/process_stat.h"

static int read_text(const char *text, struct process_stat *ret)
{
	int fd = memfd_create("stat", 0);
	char path[32];

	cr_assert_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	return process_stat_read(path, ret);
}

Test(process_stat, the_fields_are_found_behind_any_name)
{
	struct process_stat st;

	cr_assert_eq(read_text("71 (a ) R (b) T 9 71 71 0 -1 4194560 90 0 0 0 5 2 0 0 20 -3 1 0 4711 0\n", &st), 0);
	cr_assert_str_eq(st.name, "a ) R (b");
	cr_assert(st.state == 'T' && st.parent == 9 && st.user == 5 && st.system == 2 && st.start == 4711);
	cr_assert_eq(read_text("71 (a) T 9 71\n", &st), -EBADMSG);
	cr_assert_eq(read_text("", &st), -EBADMSG);
}

Test(process_stat, a_process_is_found_by_its_pid)
{
	struct process_stat st;

	cr_assert(process_stat(getpid(), &st));
	cr_assert_eq(st.parent, getppid());
	cr_assert_not(process_stat(0, &st));
	cr_assert_eq(process_stat_read("/proc/0/stat", &st), -ESRCH);
}
