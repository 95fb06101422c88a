/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/common/resident.h"

#include <criterion/criterion.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

/* A file system that really hangs is tested in tests/cluster/pool/pool_pause_test.sh. */
TestSuite(resident, .timeout = 60);

static long file_system;
static _Atomic pid_t worker; /* the id of the thread that resident_begin() starts */

/* This replaces the function of the C library, so that all files seem to lie on one kind of file system. */
int statfs(const char *path, struct statfs *ret)
{
	(void)path;
	worker = (pid_t)syscall(SYS_gettid);
	*ret = (struct statfs){ .f_type = file_system };
	return 0;
}

static unsigned locales_created;

/* This replaces the function of the C library, which need not allocate anything for the locale "C". */
locale_t newlocale(int mask, const char *name, locale_t base)
{
	(void)mask, (void)name, (void)base;
	locales_created++;
	return duplocale(LC_GLOBAL_LOCALE);
}

Test(resident, one_locale_object_serves_all_restarts)
{
	locales_created = 0;
	for (int i = 0; i < 100; i++) {
		resident_leave_locale();
		cr_assert_neq(uselocale(LC_GLOBAL_LOCALE), LC_GLOBAL_LOCALE);
	}
	cr_expect_eq(locales_created, 1);
}

struct code {
	long size_kb, copied_kb;
};

/* Measures the code of this program and its libraries, and expects that none of it is writable. */
static struct code measure_code(void)
{
	FILE *smaps = fopen("/proc/self/smaps", "re");
	char line[4096];
	bool is_code = false;
	struct code code = { 0 };

	cr_assert(smaps);
	while (fgets(line, sizeof(line), smaps))
		if (strchr(line, '-') && strchr(line, '-') < strchr(line, ' '))
			is_code = strchr(line, ' ')[3] == 'x' && strchr(line, '/');
		else if (is_code && !strncmp(line, "Size:", strlen("Size:")))
			code.size_kb += strtol(line + strlen("Size:"), NULL, 10);
		else if (is_code && !strncmp(line, "Anonymous:", strlen("Anonymous:")))
			code.copied_kb += strtol(line + strlen("Anonymous:"), NULL, 10);
		else if (is_code && !strncmp(line, "VmFlags:", strlen("VmFlags:")))
			cr_expect_not(strstr(line, " wr "));
	fclose(smaps);
	return code;
}

/* Returns how many kB of code resident_begin() copies on this type of file system, under RHEL 8's RLIMIT_MEMLOCK. */
static long copied_kb_on(long type)
{
	long before_kb = measure_code().copied_kb;
	struct rlimit limit;

	cr_assert_eq(getrlimit(RLIMIT_MEMLOCK, &limit), 0);
	limit.rlim_cur = limit.rlim_max < 65536 ? limit.rlim_max : 65536;
	cr_assert_eq(setrlimit(RLIMIT_MEMLOCK, &limit), 0);
	(void)!seteuid(65534); /* drop root, which is exempt from RLIMIT_MEMLOCK */
	file_system = type;
	resident_begin();
	while (!worker || syscall(SYS_tgkill, getpid(), worker, 0) == 0)
		usleep(1000);
	return measure_code().copied_kb - before_kb;
}

Test(resident, all_code_of_a_file_server_is_copied)
{
	struct code before = measure_code();

	cr_assert_eq(copied_kb_on(NFS_SUPER_MAGIC), before.size_kb - before.copied_kb);
}

Test(resident, no_code_of_a_local_disk_is_copied)
{
	cr_assert_eq(copied_kb_on(EXT4_SUPER_MAGIC), 0);
}
