/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/job/array_warning.h"

#include <pthread.h>

#include "lib/base/print.h"
#include "lib/job/batch_job.h"
#include "lib/job/job_names.h"

static void print_warning(void)
{
	if (!batch_warnings_silenced())
		print_error("paxshm: warning: this job is a task of an array, and its locks do not exclude the other "
			    "tasks: start \"paxctl serve pool\" once, and use \"paxctl job --join pool -- COMMAND\" "
			    "(PAXSHM_QUIET=1 silences this)\n");
}

void array_warn_if_private(const char *cluster)
{
	static pthread_once_t warned = PTHREAD_ONCE_INIT;
	char id[JOB_ID_MAX + 1];

	if ((!cluster || job_cluster_parse(cluster, id)) && batch_job_in_array())
		pthread_once(&warned, print_warning);
}
