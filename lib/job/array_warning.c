/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/job/array_warning.h"

#include <errno.h>
#include <pthread.h>
#include <sys/stat.h>

#include "lib/base/print.h"
#include "lib/job/batch_job.h"
#include "lib/job/job_names.h"

/* The file whose creation decides which process warns; "" if there is none. */
static char shared_file[JOB_SOCKET_BYTES + sizeof(ARRAY_WARNING_FILE)];

void array_warning_share(const char *socket)
{
	if (job_socket_random(socket))
		snprintf(shared_file, sizeof(shared_file), "%.*s/" ARRAY_WARNING_FILE,
			 (int)(strrchr(socket, '/') - socket), socket);
}

static bool another_has_warned(void)
{
	return *shared_file && mknod(shared_file, S_IFREG | 0600, 0) < 0 && errno == EEXIST;
}

static void print_warning(void)
{
	if (!batch_warnings_silenced() && !another_has_warned())
		print_error("paxshm: warning: this job is a task of an array, and its locks do not exclude the other "
			    "tasks: set PAXSHM_POOL=mine before you submit it, or in its script "
			    "(PAXSHM_QUIET=1 silences this)\n");
}

void array_warn_if_private(const char *cluster)
{
	static pthread_once_t warned = PTHREAD_ONCE_INIT;
	char id[JOB_ID_MAX + 1];

	if ((!cluster || job_cluster_parse(cluster, id)) && batch_job_in_array())
		pthread_once(&warned, print_warning);
}
