/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/job/batch_environment.h"

#include <criterion/criterion.h>
#include <pthread.h>
#include <unistd.h>

#include "lib/process/spawn.h"

static void *read_own_arguments(void *unused)
{
	(void)unused;
	while (access("/proc/self/ns/mnt", F_OK) == 0)
		usleep(1000);
	_exit(proc_strings_read(getpid(), "cmdline").len == 0);
}

Test(batch_environment, a_process_reads_its_own_files_after_its_main_thread_has_exited)
{
	pid_t child = fork();
	pthread_t thread;

	if (child == 0) {
		if (pthread_create(&thread, NULL, read_own_arguments, NULL))
			_exit(2);
		pthread_exit(NULL);
	}
	cr_assert_eq(wait_for_child(child), 0);
}
