/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/process/find_program.h"

static char room[PATH_MAX];

Test(find_program, a_command_is_looked_up_as_a_shell_does)
{
	cr_assert_eq(find_command("sh", NULL), 0);
	cr_assert_eq(find_command("/bin/sh", NULL), 0);
	cr_assert_eq(find_command("no such program", NULL), -ENOENT);
	cr_assert_eq(find_command("/nowhere/sh", NULL), -ENOENT);
	cr_assert_eq(find_command("/etc/passwd", NULL), -EACCES);
	cr_assert_eq(find_command("/etc", NULL), -EACCES);
	setenv("PATH", "/etc:/bin", 1);
	cr_assert_eq(find_command("sh", room), 0);
	cr_assert_str_eq(room, "/bin/sh");
	cr_assert_eq(find_command("passwd/x", NULL), -ENOENT, "a slash rules out PATH");
	setenv("PATH", "/etc:/nowhere", 1);
	cr_assert_eq(find_command("passwd", NULL), -EACCES, "it exists, and nobody may execute it");
}

Test(find_program, the_variable_comes_before_what_is_given)
{
	setenv("PAXSHM_PAXSHMD", "/named/paxshmd", 1);
	setenv("PAXSHM_PAXCTL", "/named/paxctl", 1);
	cr_assert_str_eq(find_own_program("paxshmd", "/given", room), "/named/paxshmd");
	cr_assert_str_eq(find_own_program("paxctl", "/given", room), "/named/paxctl");
	cr_assert_str_eq(find_own_program("paxcluster", "/given", room), "/given");
	setenv("PAXSHM_PAXCTL", "", 1);
	cr_assert_str_eq(find_own_program("paxctl", "/given", room), "/given");
}

Test(find_program, a_variable_without_a_slash_names_a_file_in_path_or_here)
{
	setenv("PAXSHM_PAXCTL", "sh", 1);
	cr_assert_eq(chdir("/bin"), 0);
	cr_assert_str_eq(find_own_program("paxctl", NULL, room), "sh");
	setenv("PATH", "/nowhere", 1);
	cr_assert_str_eq(find_own_program("paxctl", NULL, room), "./sh");
}

/* The suite's own executable plays a program that is installed in the same directory. */
Test(find_program, an_installed_program_comes_before_path)
{
	char own[PATH_MAX];

	cr_assert(realpath("/proc/self/exe", own));
	cr_assert_str_eq(find_own_program(strrchr(own, '/') + 1, "", room), own);
	cr_assert_str_eq(find_own_program("not-installed", NULL, room), "not-installed");
	cr_assert_str_eq(find_own_program("../process", NULL, room), "../process", "a directory is no program");
}
