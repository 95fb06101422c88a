/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a new job removes the directories of killed jobs, but not that of a running job. */
#include "tools/paxshmd/parent/directory.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <unistd.h>

#include "lib/job/job_names.h"
#include "tools/paxshmd/config/config.h"

#include "tests/tools/paxshmd/own_dir.h"

TestSuite(directory, .init = make_dir, .fini = remove_dir);

static int start_job(unsigned number, char ret[CONFIG_PATH])
{
	char why[CONFIG_WHY];
	int fd;

	snprintf(ret, CONFIG_PATH, "%s/" JOB_DIRECTORY_PREFIX "%u-%u", dir, (unsigned)geteuid(), number);
	fd = job_directory_create(ret, why);
	cr_assert_geq(fd, 0, "%s", why);
	close(openat(fd, JOB_SOCKET, O_CREAT | O_WRONLY, 0600));
	close(openat(fd, JOB_SOCKET ".lock", O_CREAT | O_WRONLY, 0600));
	return fd;
}

Test(directory, nothing_is_left_of_jobs_that_have_ended_or_were_killed)
{
	char running[CONFIG_PATH], path[CONFIG_PATH];
	int running_fd = start_job(0, running);

	for (unsigned number = 1; number <= 100; number++) {
		int fd = start_job(number, path);

		if (number % 10)
			close(fd); /* as if the job had been killed */
		else
			job_directory_remove(path, fd);
	}
	cr_expect_eq(faccessat(running_fd, JOB_SOCKET, F_OK, 0), 0);
	job_directory_remove(running, running_fd);
	cr_expect_eq(rmdir(dir), 0);
}

Test(directory, one_that_the_keeper_has_put_back_is_removed_too)
{
	char path[CONFIG_PATH];
	int first_fd = start_job(1, path);

	job_directory_remove(path, dup(first_fd));
	close(start_job(1, path));
	job_directory_remove(path, first_fd);
	cr_expect_eq(rmdir(dir), 0);
}
